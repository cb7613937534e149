# A cluster of six containers, to try things on. It talks plain text: --insecure says so. Nothing of it is published beyond its own network.
x-node: &node
  image: meros
  pull_policy: never # master-1 builds it
  restart: always

services:
  master-1:
    <<: *node
    build: {context: .., dockerfile: deploy/Dockerfile}
    hostname: master-1
    command: master --listen master-1:5050 --masters master-1:5050,master-2:5050,master-3:5050 --work-dir /data/master --insecure
    volumes: ["master-1:/data"]
  master-2:
    <<: *node
    hostname: master-2
    command: master --listen master-2:5050 --masters master-1:5050,master-2:5050,master-3:5050 --work-dir /data/master --insecure
    volumes: ["master-2:/data"]
  master-3:
    <<: *node
    hostname: master-3
    command: master --listen master-3:5050 --masters master-1:5050,master-2:5050,master-3:5050 --work-dir /data/master --insecure
    volumes: ["master-3:/data"]
  slave-1:
    <<: *node
    hostname: slave-1
    command: slave --listen slave-1:5051 --master master-1:5050,master-2:5050,master-3:5050 --work-dir /data/slave --insecure
    volumes: ["slave-1:/data"]
  slave-2:
    <<: *node
    hostname: slave-2
    command: slave --listen slave-2:5051 --master master-1:5050,master-2:5050,master-3:5050 --work-dir /data/slave --insecure
    volumes: ["slave-2:/data"]
  slave-3:
    <<: *node
    hostname: slave-3
    command: slave --listen slave-3:5051 --master master-1:5050,master-2:5050,master-3:5050 --work-dir /data/slave --insecure
    volumes: ["slave-3:/data"]

volumes:
  master-1:
  master-2:
  master-3:
  slave-1:
  slave-2:
  slave-3:
