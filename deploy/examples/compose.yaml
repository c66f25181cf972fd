# Three nodes in containers (docs/containers.md): docker compose up -d
x-node: &node
  image: ${TRIREME_IMAGE:-trireme:latest}
  privileged: true
  cgroup: private
  restart: unless-stopped
  # The server writes a join token into this file, and the other nodes wait for it.
  environment: {TRIREME_INVITATION: /invitation/join.yaml}

services:
  server:
    <<: *node
    hostname: server
    ports: ["127.0.0.1:6443:6443"]
    volumes: ["invitation:/invitation", "server:/var/lib"]
  node-2:
    <<: *node
    hostname: node-2
    command: ["join", "server:6443"]
    volumes: ["invitation:/invitation:ro", "node-2:/var/lib"]
  node-3:
    <<: *node
    hostname: node-3
    command: ["join", "server:6443"]
    volumes: ["invitation:/invitation:ro", "node-3:/var/lib"]

volumes: {invitation: {}, server: {}, node-2: {}, node-3: {}}
