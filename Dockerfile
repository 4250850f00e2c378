# docker build --target ashlar -t ashlar .
# docker run -d --read-only -v ashlar:/data -p 127.0.0.1:7480:7480 -p 127.0.0.1:7490:7490 -e ASHLAR_SERVER_ALLOW_HTTP=true ashlar
#
# The image that replaces MinIO's in a compose file:
# docker build --target ashlar-minio -t ashlar-minio .

# Docker's classic builder sets neither BUILDPLATFORM nor TARGETARCH. To Docker, "linux" means the host's architecture.
# buildah 1.28 also lacks BUILDPLATFORM, and rejects a literal "linux". It ignores this ARG, and accepts the empty result.
ARG NATIVE=linux

FROM --platform=${BUILDPLATFORM:-$NATIVE} golang:1.27 AS build
# The base image sets GOTOOLCHAIN=local, and a cached copy may have an older Go than go.mod requires.
ENV GOTOOLCHAIN=auto
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Without a .git folder, as in a worktree, name the commit: --build-arg COMMIT=$(git rev-parse HEAD)
ARG TARGETARCH COMMIT
RUN export GOARCH=${TARGETARCH:-$(go env GOARCH)} && make static ${COMMIT:+COMMIT=$COMMIT} && CGO_ENABLED=0 deploy/package/image-root bin/ashlar /

# The classic builder runs every stage above its target, so this one comes before the stages of ashlar-minio.
FROM scratch AS ashlar
LABEL org.opencontainers.image.title=Ashlar \
      org.opencontainers.image.description="Self-hosted, S3-compatible object store" \
      org.opencontainers.image.source=https://github.com/ashlar/ashlar \
      org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /image/ /
COPY --from=build --chown=65532:65532 /volumes/ /
USER 65532:65532
# The server leaves a login for `docker exec NAME ashlar status` in the configuration folder.
# /dev/shm is writable in every container, also with a read-only root.
ENV PATH=/usr/bin XDG_CONFIG_HOME=/dev/shm ASHLAR_SERVER_S3_LISTEN=:7480 ASHLAR_SERVER_CONSOLE_LISTEN=:7490
VOLUME /data
EXPOSE 7480 7490
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["ashlar", "health"]
ENTRYPOINT ["ashlar"]
CMD ["server", "/data"]

FROM --platform=${BUILDPLATFORM:-$NATIVE} golang:1.27 AS tools
WORKDIR /src
COPY deploy/minio deploy/minio
COPY deploy/package/licenses deploy/package/
ARG TARGETARCH
RUN arch=${TARGETARCH:-$(go env GOARCH)} && deploy/minio/image-root $arch /tools && deploy/minio/build-mc $arch /tools

FROM scratch AS ashlar-minio
LABEL org.opencontainers.image.title="Ashlar in place of MinIO" \
      org.opencontainers.image.description="Ashlar with MinIO's command line, a shell, curl and mc. Licenses are in /usr/share/doc." \
      org.opencontainers.image.source=https://github.com/ashlar/ashlar
COPY --from=build /image/ /
COPY --from=tools /tools/ /
# It runs as root, because the volumes of MinIO's setups belong to root.
# It has no HEALTHCHECK, which would fail wherever --address names another port.
# mc must write its configuration, even for a health check with a read-only root or a user without a home.
# It then no longer looks for CAs in the home folders of MinIO's and Bitnami's images, so those join the system's.
ENV PATH=/usr/bin XDG_CONFIG_HOME=/dev/shm MC_CONFIG_DIR=/dev/shm/.mc SSL_CERT_DIR=/etc/ssl/certs:/root/.mc/certs/CAs:/.mc/certs/CAs
VOLUME /data
EXPOSE 9000
ENTRYPOINT ["/usr/bin/docker-entrypoint.sh"]

# The last stage is the default.
FROM ashlar
