//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"github.com/rollcall-dev/rollcall/test/scenario"
)

const (
	monitoringDir = "../../manifests/components/monitoring/"
	// alertSpeedup divides every duration of the shipped rules. With more, the restart of a roll would raise an alert.
	alertSpeedup = 2

	// These addresses are in the network namespace of the embedded cluster.
	prometheusAddress   = "127.0.0.1:19090"
	alertmanagerAddress = "127.0.0.1:19093"
	webhookAddress      = "127.0.0.1:19094"
)

// Debian's Prometheus lacks the service discovery for Kubernetes.
var prometheusBuild = scenario.Build{Name: "Prometheus", Run: func(ctx context.Context) error { return runScript(ctx, "test/tool.sh prometheus") }}

// monitoring is a Prometheus and an Alertmanager that watch one namespace, and the webhook that they notify.
type monitoring struct {
	client *http.Client

	mu sync.Mutex
	// notifications has the statuses that the webhook has received for each alert, such as "RollcallNodeStuck validator-1".
	notifications map[string][]string
	received      []webhookAlert
}

type webhookAlert struct {
	Status              string
	Labels, Annotations map[string]string
}

func startMonitoring(t *testing.T, namespace string) *monitoring {
	t.Helper()
	pid := strings.TrimSpace(execute(t, "", "cluster", clusterArgs("pid", "kube-apiserver")...))
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return inNetworkOf(pid, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) })
	}
	mon := &monitoring{
		client:        &http.Client{Timeout: requestTimeout, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}},
		notifications: map[string][]string{},
	}

	listener, err := inNetworkOf(pid, func() (net.Listener, error) { return new(net.ListenConfig).Listen(t.Context(), "tcp", webhookAddress) })
	require.NoError(t, err)
	webhook := &http.Server{Handler: mon, ReadHeaderTimeout: requestTimeout}
	go func() { _ = webhook.Serve(listener) }() // it ends with Close
	t.Cleanup(func() { require.NoError(t, webhook.Close()) })

	dir := t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	routes := write("alertmanager.yml", `
route: {receiver: test, group_by: ["..."], group_wait: 1s, group_interval: 1s}
receivers: [{name: test, webhook_configs: [{url: "http://`+webhookAddress+`", send_resolved: true}]}]
`)
	runInCluster(t, "alertmanager", nil, "prometheus-alertmanager", "--config.file="+routes, "--storage.path=data",
		"--web.listen-address="+alertmanagerAddress, "--cluster.listen-address=")

	write("rollcall-alerts.yaml", fasterRules(t))
	kubeconfig := write("kubeconfig", execute(t, "", "cluster", clusterArgs("exec", "--", "sh", "-c", `cat "$KUBECONFIG"`)...))
	config := write("prometheus.yml", prometheusConfig(t, namespace, kubeconfig))
	runInCluster(t, "prometheus", nil, strings.TrimSpace(execute(t, "", "../tool.sh", "prometheus")),
		"--config.file="+config, "--web.listen-address="+prometheusAddress)
	return mon
}

// inNetworkOf opens a socket in the network namespace of a process.
func inNetworkOf[T any](pid string, open func() (T, error)) (socket T, err error) {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return socket, err
	}
	defer func() {
		// The thread must return and live on, because its end would kill the processes that it has started.
		if unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
		_ = own.Close() // only read
	}()

	other, err := os.Open("/proc/" + pid + "/ns/net")
	if err != nil {
		return socket, err
	}
	defer func() { _ = other.Close() }() // only read
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		return socket, err
	}
	return open()
}

// fasterRules returns the shipped rules, with their waits and ranges divided by alertSpeedup.
func fasterRules(t *testing.T) string {
	t.Helper()
	rules, err := os.ReadFile(monitoringDir + "alerts.yaml")
	require.NoError(t, err)
	duration := regexp.MustCompile(`(for: |\[)(\d+[mh])\b`)
	rules = regexp.MustCompile(`(?m)^ +interval: .*\n`).ReplaceAll(rules, nil) // the test's evaluation_interval applies
	return duration.ReplaceAllStringFunc(string(rules), func(text string) string {
		match := duration.FindStringSubmatch(text)
		d, err := time.ParseDuration(match[2])
		require.NoError(t, err)
		return fmt.Sprintf("%s%.0fs", match[1], d.Seconds()/alertSpeedup)
	})
}

// prometheusConfig returns the guide's configuration, for a Prometheus that runs in no pod.
func prometheusConfig(t *testing.T, namespace, kubeconfig string) string {
	t.Helper()
	guide, err := os.ReadFile("../../docs/guides/monitoring.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)```yaml\n( +rule_files:.*?) +```").FindSubmatch(guide)
	require.NotNil(t, block, "the guide's configuration")
	var config map[string]any
	require.NoError(t, yaml.Unmarshal(block[1], &config))

	config["global"] = m{"evaluation_interval": "3s"}
	config["alerting"] = m{"alertmanagers": []m{{"static_configs": []m{{"targets": []string{alertmanagerAddress}}}}}}
	job := config["scrape_configs"].([]any)[0].(map[string]any)
	job["scrape_interval"] = "7s"
	discovery := job["kubernetes_sd_configs"].([]any)[0].(map[string]any)
	discovery["kubeconfig_file"] = kubeconfig
	discovery["namespaces"] = m{"names": []string{namespace}} // other scenarios share the cluster
	text, err := yaml.Marshal(config)
	require.NoError(t, err)
	return string(text)
}

// ServeHTTP is Alertmanager's webhook.
func (mon *monitoring) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct{ Alerts []webhookAlert }
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	mon.mu.Lock()
	defer mon.mu.Unlock()
	for _, a := range message.Alerts {
		name := strings.TrimSpace(a.Labels["alertname"] + " " + a.Labels["validator"])
		mon.notifications[name] = append(mon.notifications[name], a.Status)
		mon.received = append(mon.received, a)
	}
}

func (mon *monitoring) history() (map[string][]string, []webhookAlert) {
	mon.mu.Lock()
	defer mon.mu.Unlock()
	return maps.Clone(mon.notifications), mon.received
}

// query returns the values of an instant query; none while Prometheus does not respond.
func (mon *monitoring) query(t *testing.T, expr string) (values []string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+prometheusAddress+"/api/v1/query?query="+url.QueryEscape(expr), nil)
	require.NoError(t, err)
	response, err := mon.client.Do(request)
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable {
		return nil
	}
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Value [2]json.RawMessage }
		}
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
	require.Empty(t, answer.Error, expr)
	for _, series := range answer.Data.Result {
		values = append(values, strings.Trim(string(series.Value[1]), `"`))
	}
	return values
}

// dashboard returns the values of each panel, by its title.
func (mon *monitoring) dashboard(t *testing.T, namespace string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(monitoringDir + "dashboard.json")
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	panels := map[string][]string{}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			panels[p.Title] = append(panels[p.Title], mon.query(t, strings.ReplaceAll(target.Expr, "$namespace", namespace))...)
		}
	}
	return panels
}
