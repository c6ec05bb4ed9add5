package render

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"text/template"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/pki"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/release"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
)

// Paths inside a full cluster's mount namespace. They are the usual ones, and
// short: state folders may be deep, Unix sockets' paths may not.
const (
	KubeletRoot      = "/var/lib/kubelet"
	ContainerdRoot   = "/var/lib/containerd"
	containerdState  = "/run/containerd"
	ContainerdSocket = "/run/containerd/containerd.sock"
	PodLogs          = "/var/log/pods"
	// HostpathVolumes is where the controller manager's hostpath provisioner
	// puts volumes; it can't be set.
	HostpathVolumes = "/tmp/hostpath_pv"
	volumePlugins   = "/var/lib/kubelet/volume-plugins"
)

//go:embed files/containerd.toml.tmpl
var files embed.FS

var containerdTemplate = template.Must(template.ParseFS(files, "files/*.tmpl"))

// CgroupRoot is the control group that holds a full cluster's pods, below the
// root of each hierarchy. The state folder is in it because two clusters of
// one name may have different ones.
func CgroupRoot(d state.Dir, s state.Spec) string {
	return "rollcall-" + s.Name + "-" + shortHash(string(d))
}

func kubeconfigOf(d state.Dir, user string) string {
	return filepath.Join(d.Config(), user+".kubeconfig")
}

// InnerKubeconfig is the administrator's, for use inside the cluster's
// namespaces.
func InnerKubeconfig(d state.Dir) string { return kubeconfigOf(d, adminCert) }

// Node adds a full cluster's configuration to the files. The certificates must
// exist.
func Node(d state.Dir, s state.Spec, f Files) error {
	local := fmt.Sprintf("https://127.0.0.1:%d", InnerPort)
	for _, user := range []string{adminCert, schedulerCert, controllersCert} {
		raw, err := Kubeconfig(s.Name, local, d.PKI(), user)
		if err != nil {
			return err
		}
		f[kubeconfigOf(d, user)] = raw
	}
	for _, n := range s.Nodes() {
		own, server := d.Of(n), local
		if n.IsWorker() {
			server = fmt.Sprintf("https://%s:%d", NodeIP, InnerPort)
		}
		for user, cert := range map[string]string{kubeletCert: certOf(kubeletCert, n), kubeProxyCert: kubeProxyCert} {
			raw, err := Kubeconfig(s.Name, server, d.PKI(), cert)
			if err != nil {
				return err
			}
			f[kubeconfigOf(own, user)] = raw
		}
		for path, make := range map[string]func(state.Dir, state.Spec, state.Node) ([]byte, error){
			containerdConfig(own): containerdTOML,
			cniConfig(own):        cniJSON,
			kubeletConfig(own):    kubeletYAML,
			kubeProxyConfig(own):  kubeProxyYAML,
		} {
			raw, err := make(d, s, n)
			if err != nil {
				return err
			}
			f[path] = raw
		}
	}
	// No resolver: the cluster has no way out.
	f[podResolvConf(d)] = []byte("# names outside of the cluster don't resolve\n")
	return nil
}

func containerdConfig(d state.Dir) string { return filepath.Join(d.Config(), "containerd.toml") }
func cniConfig(d state.Dir) string        { return filepath.Join(d.Config(), "cni", "10-pods.conflist") }
func kubeletConfig(d state.Dir) string    { return filepath.Join(d.Config(), "kubelet.yaml") }
func kubeProxyConfig(d state.Dir) string  { return filepath.Join(d.Config(), "kube-proxy.yaml") }
func podResolvConf(d state.Dir) string    { return filepath.Join(d.Config(), "resolv.conf") }

func containerdTOML(d state.Dir, s state.Spec, n state.Node) ([]byte, error) {
	var b bytes.Buffer
	err := containerdTemplate.ExecuteTemplate(&b, "containerd.toml.tmpl", map[string]string{
		"Root":       ContainerdRoot,
		"State":      containerdState,
		"Socket":     ContainerdSocket,
		"PauseImage": s.Images["pause"],
		"CNIBin":     s.Programs["cni"],
		"CNIConf":    filepath.Dir(cniConfig(d.Of(n))),
		"Runc":       s.Programs["runc"],
	})
	if err != nil {
		return nil, fmt.Errorf("render containerd's configuration: %w", err)
	}
	return b.Bytes(), nil
}

// cniJSON connects each pod by a point-to-point link: all traffic between pods
// is routed, so Services work whether or not the kernel filters bridged
// packets.
func cniJSON(_ state.Dir, s state.Spec, n state.Node) ([]byte, error) {
	plugins := []object{
		{"type": "ptp", "ipam": object{
			"type": "host-local",
			// In memory: pods don't outlive a restart of the cluster.
			"dataDir": "/run/cni-ipam",
			"ranges":  [][]object{{{"subnet": PodRange(s, n)}}},
			"routes":  []object{{"dst": "0.0.0.0/0"}},
		}},
		{"type": "portmap", "capabilities": object{"portMappings": true}},
	}
	if n.IsWorker() {
		plugins = append(plugins, object{"type": "tuning", "sysctl": object{"net.ipv4.tcp_retries2": tcpRetries}})
	}
	raw, err := json.MarshalIndent(object{"cniVersion": "0.4.0", "name": "pods", "plugins": plugins}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("render network configuration: %w", err)
	}
	return raw, nil
}

func kubeletYAML(d state.Dir, s state.Spec, n state.Node) ([]byte, error) {
	r, err := release.Find(s.Kubernetes)
	if err != nil {
		return nil, err
	}
	config := object{
		"apiVersion":               "kubelet.config.k8s.io/v1beta1",
		"kind":                     "KubeletConfiguration",
		"cgroupDriver":             "cgroupfs",
		"cgroupRoot":               "/" + NodeCgroup(d, s, n),
		"containerRuntimeEndpoint": "unix://" + ContainerdSocket,
		"podLogsDir":               PodLogs,
		"volumePluginDir":          volumePlugins,
		"clusterDNS":               []string{DNSIP(s.Member)},
		"clusterDomain":            Domain,
		"resolvConf":               podResolvConf(d),
		"authentication": object{
			"anonymous": object{"enabled": false},
			"webhook":   object{"enabled": true},
			"x509":      object{"clientCAFile": crt(d, pki.CA)},
		},
		"authorization":     object{"mode": "Webhook"},
		"tlsCertFile":       crt(d, certOf(kubeletServing, n)),
		"tlsPrivateKeyFile": key(d, certOf(kubeletServing, n)),
		// A full disk is the machine's trouble, not a reason to evict.
		"evictionHard": object{
			"memory.available": "100Mi",
			"nodefs.available": "0%", "nodefs.inodesFree": "0%",
			"imagefs.available": "0%", "imagefs.inodesFree": "0%",
		},
		// Images come from archives; a collected one couldn't be pulled again.
		"imageGCHighThresholdPercent": 100,
		"imageGCLowThresholdPercent":  99,
		"enforceNodeAllocatable":      []string{},
		"nodeStatusUpdateFrequency":   "5s",
		"syncFrequency":               "10s",
		"maxPods":                     110,
		"serializeImagePulls":         false,
		"failSwapOn":                  false,
	}
	if !r.NoCgroupV1Switch {
		config["failCgroupV1"] = false
	}
	if s.Workers > 0 {
		config["nodeLeaseDurationSeconds"] = lostSeconds
		if !n.IsWorker() {
			config["registerWithTaints"] = []object{{"key": ControlPlaneTaint, "effect": "NoSchedule"}}
		}
	}
	return marshal(config)
}

func kubeProxyYAML(d state.Dir, s state.Spec, n state.Node) ([]byte, error) {
	sync := object{"syncPeriod": "10s", "minSyncPeriod": "0.1s"}
	return marshal(object{
		"apiVersion":       "kubeproxy.config.k8s.io/v1alpha1",
		"kind":             "KubeProxyConfiguration",
		"mode":             s.ProxyMode,
		"clientConnection": object{"kubeconfig": kubeconfigOf(d.Of(n), kubeProxyCert)},
		"clusterCIDR":      PodCIDR,
		"hostnameOverride": n.Name,
		// 0 leaves a value as it is: the machine's limit is read-only in a
		// network namespace.
		"conntrack": object{"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
		"nftables":  sync,
		"iptables":  sync,
	})
}

// Command is a component's command line; Args[0] is the component's name.
type Command struct {
	Name string
	Path string
	Args []string
}

// kube is the command of a component of Kubernetes, or of etcd.
func kube(s state.Spec, name string, args ...[]string) Command {
	return Command{Name: name, Path: s.Binary(name), Args: append([]string{name}, slices.Concat(args...)...)}
}

func containerd(d state.Dir, s state.Spec, n state.Node) Command {
	return Command{Name: "containerd", Path: s.Programs["containerd"], Args: []string{"containerd", "--config", containerdConfig(d.Of(n))}}
}

func kubelet(d state.Dir, s state.Spec, n state.Node) Command {
	args := []string{
		"--config=" + kubeletConfig(d.Of(n)), "--kubeconfig=" + kubeconfigOf(d.Of(n), kubeletCert),
		"--root-dir=" + KubeletRoot, "--cert-dir=" + filepath.Join(KubeletRoot, "pki"),
		"--node-ip=" + Address(n), "--hostname-override=" + n.Name,
	}
	if n.IsWorker() {
		args = append(args, "--node-labels="+WorkerLabel+"=true,topology.kubernetes.io/zone="+n.Zone)
	}
	// Nothing reads the statistics of containers, and each kubelet would collect them every 10 s.
	if s.Workers > 0 || s.Member > 0 {
		args = append(args, "--housekeeping-interval=1m")
	}
	return kube(s, "kubelet", args)
}

func kubeProxy(d state.Dir, s state.Spec, n state.Node) Command {
	return kube(s, "kube-proxy", []string{"--config=" + kubeProxyConfig(d.Of(n))})
}

// NodeCommands are the components on the control plane's node of a full cluster, in the order of
// their start.
func NodeCommands(d state.Dir, s state.Spec) []Command {
	n := s.Nodes()[0]
	as := func(user string) []string {
		f := kubeconfigOf(d, user)
		return []string{"--kubeconfig=" + f, "--authentication-kubeconfig=" + f, "--authorization-kubeconfig=" + f}
	}
	const etcd, etcdPeer = "http://127.0.0.1:2379", "http://127.0.0.1:2380"
	return []Command{
		containerd(d, s, n),
		kube(s, "etcd", etcdFlags(d, etcd, etcdPeer)),
		kube(s, "kube-apiserver", apiServerFlags(d, s), []string{
			"--etcd-servers=" + etcd,
			fmt.Sprintf("--secure-port=%d", InnerPort),
			"--advertise-address=" + NodeIP,
			"--authorization-mode=Node,RBAC",
			"--enable-admission-plugins=NodeRestriction",
			"--allow-privileged=true",
			"--kubelet-client-certificate=" + crt(d, apiToKubelet),
			"--kubelet-client-key=" + key(d, apiToKubelet),
			"--kubelet-certificate-authority=" + crt(d, pki.CA),
			"--kubelet-preferred-address-types=InternalIP",
		}, withWorkers(s,
			fmt.Sprint("--default-not-ready-toleration-seconds=", lostSeconds),
			fmt.Sprint("--default-unreachable-toleration-seconds=", lostSeconds),
		)),
		kubelet(d, s, n),
		kube(s, "kube-controller-manager", controllerManagerFlags(d), as(adminCert), []string{
			"--enable-hostpath-provisioner=true",
			"--flex-volume-plugin-dir=" + volumePlugins,
			// It would allocate in the order of registration, which differs from PodRange.
			fmt.Sprint("--allocate-node-cidrs=", s.Workers == 0 && s.Member == 0),
			"--cluster-cidr=" + PodCIDR,
			"--service-cluster-ip-range=" + ServiceRange(s.Member),
		}, withWorkers(s, fmt.Sprintf("--node-monitor-grace-period=%ds", lostSeconds), "--node-monitor-period=2s")),
		kube(s, "kube-scheduler", as(schedulerCert), []string{"--leader-elect=false", "--profiling=false"}),
		kubeProxy(d, s, n),
	}
}
