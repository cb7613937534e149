#cloud-config
# A master, on any cloud. Before use:
# - Give the machine a fixed private address.
# - For the first master, leave master.token empty. It creates the cluster, and writes the join tokens
#   to /root/meros-init.txt. For the others, paste the masters' token from that file.
# - Put a binary from deploy/release where the machine can fetch it, and fill in its URL and SHA256.
# Anyone who can read the user data, which may include tasks, can use the token while it has uses left.
# Open port 5050 to the cluster's machines and operators only.
write_files:
  - path: /etc/meros/master.token
    permissions: "0600"
    content: ""
  - path: /etc/systemd/system/meros-master.service
    content: |
      [Unit]
      Description=Meros master
      After=network-online.target
      Wants=network-online.target
      # Restart it however fast it fails.
      StartLimitIntervalSec=0

      [Service]
      EnvironmentFile=/etc/meros/master.env
      LoadCredential=token:/etc/meros/master.token
      ExecStart=/usr/local/bin/meros master --listen ${MEROS_LISTEN} --work-dir %S/meros-master --audit-log %S/meros-master/audit.log --join-token file://${CREDENTIALS_DIRECTORY}/token
      # deploy/install creates this user.
      User=meros-master
      ProtectSystem=strict
      PrivateTmp=yes
      NoNewPrivileges=yes
      RestrictSUIDSGID=yes
      StateDirectory=meros-master
      StateDirectoryMode=0700
      PrivateDevices=yes
      ProtectHome=yes
      LimitNOFILE=65536
      Restart=always
      RestartSec=1

      [Install]
      WantedBy=multi-user.target
runcmd:
  - curl -fsSL -o /usr/local/bin/meros https://example.org/meros
  - echo "SHA256  /usr/local/bin/meros" | sha256sum -c - || exit 1
  - chmod 755 /usr/local/bin/meros
  - address=$(hostname -I | cut -d ' ' -f 1):5050
  - echo "MEROS_LISTEN=$address" > /etc/meros/master.env
  - test -s /etc/meros/master.token || (umask 077 && /usr/local/bin/meros init --work-dir /var/lib/meros-master --listen "$address" > /root/meros-init.txt)
  - systemd-sysusers --inline 'u meros-master - "Meros master"'
  - systemctl daemon-reload
  - systemctl enable --now meros-master
