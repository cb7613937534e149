# nginx as an app that publishes other apps under host names: a request for NAME.DOMAIN goes to
# NAME.meros:8880. See docs/services.md#publishing-apps-under-host-names.
id: /ingress
instances: 2
cpus: 0.5
mem: 512
# nginx answers at every address of the slaves, also the public ones.
access: anyone
env:
  DOMAIN: apps.example.org
portDefinitions: [{name: http, port: 10088}]
healthChecks: [{protocol: MESOS_TCP, delaySeconds: 0, intervalSeconds: 1}]
cmd: |
  resolver=$(awk '$1 == "nameserver" { print $2; exit }' /etc/resolv.conf)
  sed "s/@RESOLVER@/$resolver/; s/@PORT@/$PORT0/; s/@DOMAIN@/$DOMAIN/" > nginx.conf <<'END'
  daemon off;
  pid nginx.pid;
  error_log stderr;
  worker_rlimit_nofile 20000;
  # A request takes two connections: the client's, and one to the app.
  events { worker_connections 16384; }
  http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    scgi_temp_path scgi;
    uwsgi_temp_path uwsgi;
    resolver @RESOLVER@ valid=5s ipv6=off;

    client_max_body_size 1g;
    proxy_request_buffering off;
    proxy_buffering off;
    proxy_read_timeout 1h;
    proxy_send_timeout 1h;
    # One app must not take the connections of the others.
    limit_conn_zone $service zone=apps:2m;
    limit_conn apps 1000;

    # Names below serf are hosts outside the cluster.
    map $host $service {
      "~\.serf\.\Q@DOMAIN@\E$" "";
      "~^(?<name>[a-z0-9.-]+)\.\Q@DOMAIN@\E$" $name;
    }
    map $http_upgrade $connection_header {
      "" close;
      default upgrade;
    }
    server {
      listen @PORT@;
      location / {
        if ($service = "") { return 404; }
        # With a variable, nginx resolves the name when a request comes, and not at its start.
        proxy_pass http://$service.meros:8880;
        proxy_http_version 1.1;
        proxy_set_header Host $host;
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $connection_header;
      }
    }
  }
  END
  exec /usr/sbin/nginx -p "$PWD" -c nginx.conf -e stderr
