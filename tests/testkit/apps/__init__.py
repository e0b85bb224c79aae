"""Programs that log people in through Quorid. Those that only `make sso-test` uses are in tests/sso."""
