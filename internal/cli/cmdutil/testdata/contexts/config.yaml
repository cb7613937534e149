current: prod
contexts:
  lab:
    insecure: "true"
    master: 192.0.2.9:5050
  prod:
    master: 192.0.2.1:5050,192.0.2.2:5050
    tls-ca: /etc/meros/ca.pem
    tls-cert: alice.pem
    tls-domain: meros
    tls-key: alice.key
