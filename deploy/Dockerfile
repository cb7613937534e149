FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -o /meros ./cmd/meros

FROM debian:bookworm-slim
# For the bridge network and the service names of a privileged slave.
RUN apt-get update && apt-get install -y --no-install-recommends nftables && rm -r /var/lib/apt/lists/*
COPY --from=build /meros /usr/local/bin/meros
# For https:// URIs and the registries of images.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
ENTRYPOINT ["meros"]
