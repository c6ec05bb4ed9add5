package cluster

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/api"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/archive"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/packages"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/release"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/render"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/sandbox"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/supervisor"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/volumes"
)

//go:embed addons/dns.yaml
var dnsManifest string

var dnsTemplate = template.Must(template.New("dns").Parse(dnsManifest))

// registry is the host part of the names of the cluster's own images. It is
// never asked: the images are imported.
const registry = "rollcall.internal"

const (
	importLimit  = 5 * time.Minute
	kubectlLimit = 60 * time.Second
)

// ErrNeedRoot is returned when a full cluster is asked for without rights.
var ErrNeedRoot = errors.New("a full cluster needs root (namespaces, mounts, control groups): use sudo, or --control-plane")

// prepareNode finds or makes all that a node needs.
func (c *Cluster) prepareNode(ctx context.Context, source string, r release.Release, spec *state.Spec) error {
	if os.Geteuid() != 0 {
		return ErrNeedRoot
	}
	var err error
	if spec.ProxyMode, err = proxyMode(c.opts.ProxyMode, r); err != nil {
		return err
	}
	spec.CgroupVersion = c.opts.CgroupVersion
	if spec.CgroupVersion == 0 {
		if spec.CgroupVersion, err = sandbox.CgroupVersion(); err != nil {
			return err
		}
	}
	if spec.Programs, err = packages.Find(ctx, c.opts.Log); err != nil {
		return err
	}
	if spec.Kube, err = c.kube(ctx, source, r); err != nil {
		return err
	}
	binaries, err := c.imageBinaries(ctx, source, r, spec.Kube)
	if err != nil {
		return err
	}
	spec.Images = map[string]string{}
	for _, b := range binaries {
		spec.Images[b.name] = registry + "/" + b.name + ":" + b.tag
		if err := c.archive(b.path, spec.Images[b.name]); err != nil {
			return err
		}
	}
	return nil
}

// proxyMode is kube-proxy's mode for a release of Kubernetes.
func proxyMode(asked string, r release.Release) (string, error) {
	switch {
	case !r.NoNFTables && asked == "":
		return nftables, nil
	case r.NoNFTables && asked == nftables:
		return "", fmt.Errorf("%w: proxy mode %s: Kubernetes %s has it only as an experiment: use %s", ErrBadOption, asked, r.Line, iptables)
	case asked == "":
		return iptables, nil
	}
	return asked, nil
}

// archivePath is where the archive of an image of the cluster's own is kept.
func (c *Cluster) archivePath(image string) string {
	base := strings.NewReplacer("/", "-", ":", "-").Replace(image)
	return filepath.Join(c.opts.CacheDir, "images", base+".tar")
}

func (c *Cluster) archive(program, image string) error {
	path := c.archivePath(image)
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	c.pruneArchives(image)
	return archive.Write(path, image, program)
}

// pruneArchives removes older archives of an image that weren't made lately;
// one that is needed after all is made again in a second.
func (c *Cluster) pruneArchives(image string) {
	const keep = 14 * 24 * time.Hour
	name, _, _ := strings.Cut(image, ":")
	old, err := filepath.Glob(strings.TrimSuffix(c.archivePath(name+":x"), "x.tar") + "*.tar")
	if err != nil {
		return // the cache is only larger
	}
	for _, path := range old {
		if info, err := os.Stat(path); err == nil && time.Since(info.ModTime()) > keep {
			_ = os.Remove(path)
		}
	}
}

// awaitNodes waits until nodes take pods.
func (c *Cluster) awaitNodes(ctx context.Context, spec state.Spec, nodes []state.Node) error {
	client, err := api.New(c.dir.PKI(), spec.Port)
	if err != nil {
		return err
	}
	began := time.Now()
	for _, n := range nodes {
		if err := api.WaitFor(ctx, "node "+n.Name, nodeLimit, client.Condition(nodePath(n), "Ready")); err != nil {
			return err
		}
		c.opts.Log("node %s ready after %.1f s more", n.Name, time.Since(began).Seconds())
	}
	return nil
}

// onEveryNode does work for all nodes at the same time.
func onEveryNode(spec state.Spec, work func(state.Node) error) error {
	var group errgroup.Group
	for _, n := range spec.Nodes() {
		group.Go(func() error { return work(n) })
	}
	return group.Wait()
}

const dnsDeployment = "/apis/apps/v1/namespaces/kube-system/deployments/coredns"

// importOwn imports the cluster's own images that it doesn't have yet.
func (c *Cluster) importOwn(ctx context.Context, spec state.Spec) error {
	return onEveryNode(spec, func(n state.Node) error {
		present, err := c.images(ctx, spec, n)
		if err != nil {
			return err
		}
		for name, image := range spec.Images {
			if present[image] || name == "coredns" && n.IsWorker() {
				continue
			}
			if err := c.importArchive(ctx, spec, n, c.archivePath(image)); err != nil {
				return err
			}
		}
		return nil
	})
}

// applyAddons applies CoreDNS and the StorageClass.
func (c *Cluster) applyAddons(ctx context.Context, spec state.Spec) error {
	var manifest bytes.Buffer
	values := map[string]string{"Image": spec.Images["coredns"], "IP": render.DNSIP(spec.Member), "Domain": render.Domain}
	values["Provisioner"], values["Binding"] = "kubernetes.io/host-path", "Immediate"
	if spec.Workers > 0 {
		values["Provisioner"], values["Binding"] = volumes.Provisioner, "WaitForFirstConsumer"
		values["Node"], values["Taint"] = spec.Name, render.ControlPlaneTaint
	}
	if err := dnsTemplate.Execute(&manifest, values); err != nil {
		return fmt.Errorf("render manifests: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, addonLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(c.dir.Bin(), "kubectl"), "--kubeconfig", c.dir.Kubeconfig(),
		"apply", "--server-side", "--force-conflicts", "--field-manager=cluster", "--request-timeout="+kubectlLimit.String(), "-f", "-")
	cmd.Stdin = &manifest
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("apply manifests: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// awaitAddons waits until names are resolved.
func (c *Cluster) awaitAddons(ctx context.Context, spec state.Spec) error {
	client, err := api.New(c.dir.PKI(), spec.Port)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := api.WaitFor(ctx, "CoreDNS", addonLimit, client.Condition(dnsDeployment, "Available")); err != nil {
		return err
	}
	c.opts.Log("DNS ready after %.1f s more", time.Since(began).Seconds())
	return nil
}

// ctr returns the command of containerd's client for a node's containerd.
// The socket is reached through the sandbox's file system.
func (c *Cluster) ctr(ctx context.Context, spec state.Spec, n state.Node, args ...string) (*exec.Cmd, error) {
	run, err := c.dir.Run()
	if err != nil {
		return nil, err
	}
	root := fmt.Sprintf("/proc/%d/root", run.Init.PID)
	if n.IsWorker() {
		pid, err := c.PID(ctx, n.Name)
		if err != nil {
			return nil, err
		}
		root = fmt.Sprintf("/proc/%d/root", pid)
	}
	socket := root + render.ContainerdSocket
	return exec.CommandContext(ctx, spec.Programs["ctr"], append([]string{"--address", socket, "--namespace", "k8s.io"}, args...)...), nil
}

// images lists the names of the images on a node.
func (c *Cluster) images(ctx context.Context, spec state.Spec, n state.Node) (map[string]bool, error) {
	present := map[string]bool{}
	err := api.WaitFor(ctx, "containerd of node "+n.Name, nodeLimit, func(ctx context.Context) error {
		cmd, err := c.ctr(ctx, spec, n, "images", "ls", "-q")
		if err != nil {
			return err
		}
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("list images: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
		}
		for _, name := range strings.Fields(string(out)) {
			present[name] = true
		}
		return nil
	})
	return present, err
}

func (c *Cluster) importArchive(ctx context.Context, spec state.Spec, n state.Node, path string) error {
	ctx, cancel := context.WithTimeout(ctx, importLimit)
	defer cancel()
	cmd, err := c.ctr(ctx, spec, n, "images", "import", path)
	if err != nil {
		return err
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("import %s on node %s: %w: %s", path, n.Name, err, bytes.TrimSpace(out))
	}
	return nil
}

// errNoNode is returned for what only a full cluster can do.
var errNoNode = errors.New("this is a control plane: it has no node")

// Load imports image archives (docker or OCI format) on every node, replacing
// images of the same names.
func (c *Cluster) Load(ctx context.Context, archives []string) error {
	spec, _, err := c.running()
	if err != nil {
		return err
	}
	if spec.Mode != state.Full {
		return fmt.Errorf("load images: %w", errNoNode)
	}
	if err := c.requireNoFault(spec, Cut); err != nil {
		return fmt.Errorf("load images: %w", err)
	}
	for _, a := range archives {
		began := time.Now()
		if _, err := os.Stat(a); err != nil {
			return fmt.Errorf("load image: %w", err)
		}
		if err := onEveryNode(spec, func(n state.Node) error { return c.importArchive(ctx, spec, n, a) }); err != nil {
			return err
		}
		c.opts.Log("loaded %s in %.1f s", a, time.Since(began).Seconds())
	}
	return nil
}

// Exec returns a command that runs in the cluster's namespaces, with
// KUBECONFIG set. There, /run, /tmp, /var/lib and /var/log are the cluster's
// own.
func (c *Cluster) Exec(ctx context.Context, args []string) (*exec.Cmd, error) {
	spec, run, err := c.running()
	if err != nil {
		return nil, err
	}
	if spec.Mode != state.Full {
		return nil, fmt.Errorf("run command: %w", errNoNode)
	}
	cmd := exec.CommandContext(ctx, spec.Programs["nsenter"], append([]string{
		"--target", fmt.Sprint(run.Init.PID), "--mount", "--net", "--pid", "--uts", "--",
	}, args...)...)
	cmd.Env = append(os.Environ(),
		"KUBECONFIG="+render.InnerKubeconfig(c.dir),
		"CONTAINERD_ADDRESS="+render.ContainerdSocket, "CONTAINERD_NAMESPACE=k8s.io",
		"PATH="+c.dir.Bin()+":"+os.Getenv("PATH"))
	return cmd, nil
}

// Reach lets the cluster's pods connect to a port of the machine's 127.0.0.1,
// at the same port of the node's address, until the cluster goes down. The
// address is returned. It is how pods of one cluster reach the API server of
// another.
func (c *Cluster) Reach(ctx context.Context, port int) (string, error) {
	spec, _, err := c.running()
	if err != nil {
		return "", err
	}
	if spec.Mode != state.Full {
		return "", fmt.Errorf("reach port %d: %w", port, errNoNode)
	}
	if err := supervisor.NewClient(c.dir.ControlSocket()).Order(ctx, reachOrder, strconv.Itoa(port)); err != nil {
		return "", fmt.Errorf("reach port %d: %w", port, err)
	}
	return net.JoinHostPort(render.NodeIP, strconv.Itoa(port)), nil
}
