# A proxy, a web app and a database that find each other by name. Each listens on the port that
# it is given, $PORT0; clients use the port under portDefinitions. See docs/services.md.
id: /shop
apps:
  - id: db
    cmd: exec /usr/local/bin/shop db :$PORT0
    cpus: 0.1
    mem: 64
    portDefinitions: [{name: sql, port: 5432}]
    healthChecks: [{protocol: MESOS_TCP, delaySeconds: 0, intervalSeconds: 1}]

  - id: web
    cmd: exec /usr/local/bin/shop web :$PORT0 db.shop.meros:5432
    instances: 3
    cpus: 0.1
    mem: 64
    env: {VERSION: v1}
    portDefinitions: [{name: http, port: 8000}]
    healthChecks: [{protocol: MESOS_HTTP, path: /health, delaySeconds: 0, intervalSeconds: 1, timeoutSeconds: 2}]

  - id: proxy
    cmd: exec /usr/local/bin/shop proxy :$PORT0 http://web.shop.meros:8000
    instances: 2
    cpus: 0.1
    mem: 64
    # Only the proxy answers at the slaves' public addresses too.
    access: anyone
    portDefinitions: [{name: http, port: 10080}]
    healthChecks: [{protocol: MESOS_TCP, delaySeconds: 0, intervalSeconds: 1}]
