# Three replicas and a worker. The worker never sees the secret: it finds a token in the volume "join".
x-node: &node
  image: replicated
  pull_policy: never # replica-0 builds it
  restart: always
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  cpus: 0.5
  mem_limit: 512m
  stop_grace_period: 30s
  healthcheck:
    test: [CMD, /replicated, -check-ready]
    interval: 5s
    start_period: 1m

x-replica: &replica
  <<: *node
  command: ["-replicas=replica-0:5050,replica-1:5050,replica-2:5050", "-worker-token=/join/token"]
  secrets: [cluster, backup-key]

services:
  replica-0:
    <<: *replica
    build: {context: ../.., dockerfile: examples/replicated/Dockerfile}
    hostname: replica-0
    volumes: ["replica-0:/data", "join:/join", "backups:/backups"]
    ports: ["127.0.0.1:8000:8000"]
  replica-1:
    <<: *replica
    hostname: replica-1
    volumes: ["replica-1:/data", "join:/join", "backups:/backups"]
    init: true # a node works with and without an init process
  replica-2:
    <<: *replica
    hostname: replica-2
    volumes: ["replica-2:/data", "join:/join", "backups:/backups"]
  worker:
    <<: *node
    hostname: worker
    command: ["-worker=worker:5051", "-worker-token=/join/token"]
    volumes: ["worker:/data", "join:/join:ro"]

secrets:
  cluster: {file: secret/cluster}
  backup-key: {file: secret/backup-key} # the public key

volumes:
  replica-0:
  replica-1:
  replica-2:
  worker:
  join:
  backups: # in production, a volume on another machine
