# /etc/cadastre/config.yaml of the first of three servers. The others differ in server.id.
server: {id: 1, dataDir: /var/lib/cadastre/data}
cluster:
  name: production
  servers:
    - {id: 1, grpc: "cadastre-1:7400", peer: "cadastre-1:7401", http: "cadastre-1:7402"}
    - {id: 2, grpc: "cadastre-2:7400", peer: "cadastre-2:7401", http: "cadastre-2:7402"}
    - {id: 3, grpc: "cadastre-3:7400", peer: "cadastre-3:7401", http: "cadastre-3:7402"}
listen: {grpc: "0.0.0.0:7400", peer: "0.0.0.0:7401", http: "0.0.0.0:7402"}
credentials: /etc/cadastre/tls/server.creds
