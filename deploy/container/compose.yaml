# Three nodes, a proxy and a continuous backup on one machine, with TLS and access control. See
# docs/operate/deploy.md.
name: steadfast

x-container: &container
  image: ${STEADFAST_IMAGE:-steadfast}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-service: &service
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits:
    nofile: 65536
  depends_on:
    certs:
      condition: service_completed_successfully

x-options: &options
  STEADFAST_DATA_DIR: /data
  STEADFAST_INITIAL_MEMBERS: 1=node1:7234,2=node2:7234,3=node3:7234
  STEADFAST_CLIENT_ADDRESS: localhost:7233
  STEADFAST_ACCESS_CONTROL: "true"
  STEADFAST_ADMIN_KEY_FILE: /certs/admin-key

services:
  # Each run renews the certificates, and keeps the CAs and the admin key.
  certs:
    <<: *container
    command: certs --certs-dir /data --host node1 --host node2 --host node3 --name proxy
    network_mode: none
    volumes: ["certs:/data"]

  node1:
    <<: *service
    command: server --node-id 1 --tls-dir /certs/node1
    environment: *options
    volumes: ["node1:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:8233:8233"]

  node2:
    <<: *service
    command: server --node-id 2 --tls-dir /certs/node2
    environment: *options
    volumes: ["node2:/data", "certs:/certs:ro"]

  node3:
    <<: *service
    command: server --node-id 3 --tls-dir /certs/node3
    environment: *options
    volumes: ["node3:/data", "certs:/certs:ro"]

  proxy:
    <<: *service
    command: >-
      proxy --listen 0.0.0.0:7233 --tls-ca-path /certs/ca.pem
      --node node1:7233=node1:8233 --node node2:7233=node2:8233 --node node3:7233=node3:8233
    volumes: ["certs:/certs:ro"]
    ports: ["127.0.0.1:7233:7233"]

  # It ends if no node answers yet, and is then started again.
  follower:
    <<: *service
    command: >-
      backup --follow --into /data/series --address node1:7233,node2:7233,node3:7233
      --tls-ca-path /certs/ca.pem --api-key-file /certs/admin-key --metrics-address 0.0.0.0:8234
    volumes: ["backups:/data", "certs:/certs:ro"]
    ports: ["127.0.0.1:8234:8234"]

volumes:
  backups:
  certs:
  node1:
  node2:
  node3:
