http:
  middlewares:
    quorid-{client_id}:
      forwardAuth:
        address: {issuer}/forward-auth?app={client_id}
        authRequestHeaders: [Accept, Cookie, Sec-Fetch-Mode, Sec-WebSocket-Version]
        authResponseHeadersRegex: (?i)^Remote[^a-z]
