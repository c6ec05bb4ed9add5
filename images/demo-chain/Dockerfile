# The demo chain's image, for those who have a container engine:
#   docker build -f images/demo-chain/Dockerfile -t rollcall-demo-chain:dev .
# from the top folder. The root file system comes from the same image.sh as in a
# build without an engine.
ARG GO_VERSION=1.27.5
FROM golang:${GO_VERSION} AS build
WORKDIR /src
COPY go.mod go.sum ./
COPY images/build/go.mod images/build/go.sum images/build/
COPY images/demo-chain/go.mod images/demo-chain/go.sum images/demo-chain/
COPY images/demo-chain/nogetter images/demo-chain/nogetter/
COPY images/demo-chain/nosonic images/demo-chain/nosonic/
RUN go mod download && go -C images/build mod download && go -C images/demo-chain mod download
COPY . .
ENV CGO_ENABLED=0
RUN go -C images/demo-chain build -trimpath -buildvcs=false -ldflags '-s -w' -o /out/demo-chain .
RUN go build -trimpath -buildvcs=false -ldflags '-s -w' -o /out/ ./cmd/rollcall-node
RUN images/demo-chain/image.sh /out --tag rollcall-demo-chain:dev --rootfs /rootfs

FROM scratch
COPY --from=build /rootfs/ /
ENV PATH=/usr/bin
WORKDIR /
USER 65532:65532
ENTRYPOINT ["/usr/bin/demo-chain"]
LABEL org.opencontainers.image.title="rollcall-demo-chain" \
      org.opencontainers.image.description="A small proof-of-stake chain for demonstrations and tests"
