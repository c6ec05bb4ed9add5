# Builds the rollcall image with a container engine. Run from the repository root:
#   docker build -f images/rollcall/Dockerfile -t rollcall:dev .
# image.sh creates the root file system, so the files match those of a build without an engine.
ARG GO_VERSION=1.27.5
FROM golang:${GO_VERSION} AS build
WORKDIR /src
COPY go.mod go.sum ./
COPY images/build/go.mod images/build/go.sum images/build/
RUN go mod download && go -C images/build mod download
COPY . .
ARG VERSION=dev
ENV CGO_ENABLED=0
RUN go build -trimpath -buildvcs=false -o /out/ \
      -ldflags="-s -w -X github.com/rollcall-dev/rollcall/internal/version.Version=${VERSION}" \
      ./cmd/rollcall
RUN images/rollcall/image.sh /out --tag rollcall:dev --rootfs /rootfs

FROM scratch
COPY --from=build /rootfs/ /
ENV PATH=/usr/bin SSL_CERT_DIR=/etc/ssl/certs:/etc/rollcall/ca
WORKDIR /
USER 65532:65532
ENTRYPOINT ["/usr/bin/rollcall"]
LABEL org.opencontainers.image.title="rollcall" \
      org.opencontainers.image.description="Scales a validator set on Kubernetes, one step at a time"
