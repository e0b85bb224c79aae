# Runs three servers and a client on one machine, each in a container. Before the first `up`:
#   deploy/docker/image.sh      builds the image
#   deploy/docker/certs.sh      creates the certificates
# See docs/operations/docker.md, which also describes three machines.

x-server: &server
  image: ${QUORID_IMAGE:-quorid:latest}
  restart: unless-stopped
  # The server ends its own shutdown after 10 s at the latest, so this must be longer.
  stop_grace_period: 20s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: &logging
    driver: json-file
    options:
      max-size: 10m
      max-file: "5"

# Each setting can be given as an environment variable: docs/reference/configuration.md.
x-environment: &environment
  QUORID_INITIAL_SERVERS: s1=s1:7401,s1:7400;s2=s2:7401,s2:7400;s3=s3:7401,s3:7400
  QUORID_TLS_CA: /etc/quorid/ca.crt

services:
  s1:
    <<: *server
    environment:
      <<: *environment
      QUORID_NAME: s1
      QUORID_TLS_CERT: /etc/quorid/s1.crt
      QUORID_TLS_KEY: /etc/quorid/s1.key
    volumes: ["s1:/var/lib/quorid", "s1-certs:/etc/quorid:ro"]

  s2:
    <<: *server
    environment:
      <<: *environment
      QUORID_NAME: s2
      QUORID_TLS_CERT: /etc/quorid/s2.crt
      QUORID_TLS_KEY: /etc/quorid/s2.key
    volumes: ["s2:/var/lib/quorid", "s2-certs:/etc/quorid:ro"]

  s3:
    <<: *server
    environment:
      <<: *environment
      QUORID_NAME: s3
      QUORID_TLS_CERT: /etc/quorid/s3.crt
      QUORID_TLS_KEY: /etc/quorid/s3.key
    volumes: ["s3:/var/lib/quorid", "s3-certs:/etc/quorid:ro"]

  # The client's log shows elections. To run commands as an operator: docker-compose exec client quorid <command>.
  client:
    image: ${QUORID_IMAGE:-quorid:latest}
    command: [cluster, leader, --watch]
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Disable the image's health check, because `quorid health` checks a server.
    healthcheck:
      disable: true
    logging: *logging
    environment:
      QUORID_SERVERS: s1:7400,s2:7400,s3:7400
      QUORID_CA: /etc/quorid/ca.crt
      QUORID_CERT: /etc/quorid/operator.crt
      QUORID_KEY: /etc/quorid/operator.key
    volumes: ["operator-certs:/etc/quorid:ro"]
    # A client has no data, so the image's data volume is replaced by an empty directory in memory.
    tmpfs: [/var/lib/quorid]

# `down --volumes` deletes the servers' data. The certificates, which certs.sh created, are external volumes and stay.
volumes:
  s1:
  s2:
  s3:
  s1-certs:
    external: true
    name: ${QUORID_CERTS:-quorid-certs}-s1
  s2-certs:
    external: true
    name: ${QUORID_CERTS:-quorid-certs}-s2
  s3-certs:
    external: true
    name: ${QUORID_CERTS:-quorid-certs}-s3
  operator-certs:
    external: true
    name: ${QUORID_CERTS:-quorid-certs}-operator
