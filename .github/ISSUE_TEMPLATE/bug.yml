name: Bug report
description: Something does not work as the manual says
body:
  - type: markdown
    attributes:
      value: >
        Report a vulnerability privately, as SECURITY.md describes. docs/troubleshooting.md has the usual causes of
        errors. Leave out passwords, tokens, keys and links that set a password.
  - type: textarea
    attributes:
      label: Steps
      description: What did you do, what happened, and what did you expect?
    validations:
      required: true
  - type: input
    attributes:
      label: Version
      description: The output of `quorid --version`
    validations:
      required: true
  - type: textarea
    attributes:
      label: Set-up
      description: The number of servers, how you installed them, and the versions of the proxy and the app
  - type: textarea
    attributes:
      label: Logs
      description: The output of `quorid cluster status`, and the servers' log lines of that time
      render: text
