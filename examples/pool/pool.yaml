# Up to four more slaves on this machine, for meros dev. The prices are made up.
name: burst
provider: local
max: 4
idle_time: 20s
types:
  - name: small
    resources: cpus:2;mem:1024
    attributes: burst:yes
    price: 0.10
  - name: large
    resources: cpus:8;mem:4096
    attributes: burst:yes
    price: 0.35
