# Build it from the root of the repository.
FROM golang:1.27 AS build
ARG VERSION=dev
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -ldflags "-X main.version=$VERSION" -o /replicated ./examples/replicated
RUN CGO_ENABLED=0 go build -o /meros ./cmd/meros

FROM debian:bookworm-slim
COPY --from=build /replicated /meros /
# Docker gives a new volume the owner of its mount point.
RUN install -d -o 10001 -g 10001 /data /join /backups
USER 10001:10001
ENTRYPOINT ["/replicated"]
