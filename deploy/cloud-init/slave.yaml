#cloud-config
# A slave, on any cloud. Before use:
# - Paste a join token for slaves: meros token create --join --group slave --uses N --ttl 1h
# - Put the binary where the machine can fetch it.
# Anyone who can read the user data, which may include tasks, can use the token while it has uses left.
# Open port 5051 to the cluster's machines and operators only.
write_files:
  - path: /etc/meros/slave.token
    permissions: "0600"
    content: ""
  - path: /etc/systemd/system/meros-slave.service
    content: |
      [Unit]
      Description=Meros slave
      After=network-online.target
      Wants=network-online.target
      # Restart it however fast it fails.
      StartLimitIntervalSec=0

      [Service]
      EnvironmentFile=/etc/meros/slave.env
      ExecStart=/usr/local/bin/meros slave --listen ${MEROS_LISTEN} --work-dir %S/meros-slave --audit-log %S/meros-slave/audit.log --join-token file:///etc/meros/slave.token
      StateDirectory=meros-slave
      StateDirectoryMode=0711
      # Tasks and their supervisors outlive the slave, and do not count against its limits.
      KillMode=process
      OOMPolicy=continue
      TasksMax=infinity
      LimitNOFILE=65536
      Restart=always
      RestartSec=1

      [Install]
      WantedBy=multi-user.target
runcmd:
  - curl -fsSL -o /usr/local/bin/meros https://example.org/meros
  - chmod 755 /usr/local/bin/meros
  - address=$(hostname -I | cut -d ' ' -f 1):5051
  - echo "MEROS_LISTEN=$address" > /etc/meros/slave.env
  - echo "MEROS_DISCOVERY=auto" >> /etc/meros/slave.env
  - systemctl daemon-reload
  - systemctl enable --now meros-slave
