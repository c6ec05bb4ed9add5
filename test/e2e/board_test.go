//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// theBoard looks at the page's data as a person with the rights of docs/reference/rbac.md.
func theBoard(t *testing.T, d *demo) string {
	const who = "board-viewer"
	n := d.resource(t)
	role := func(rules ...any) map[string]any {
		return m{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": m{"name": who}, "rules": rules}
	}
	look := m{"apiGroups": []any{"rollcall.dev"}, "resources": []any{"validatornetworks", "deploymentlocks"}, "verbs": []any{"get", "list"}}
	d.create(t, role(look))
	d.create(t, m{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": m{"name": who},
		"roleRef":  m{"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": who},
		"subjects": []any{m{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": who}}})
	t.Cleanup(func() { d.kubectl(t, "delete", "role/"+who, "rolebinding/"+who) })

	c := exec.CommandContext(t.Context(), "kubectl", pluginArgs("board", "--as", who, "--open=false", "--port", "0")...)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	_, address, _ := strings.Cut(line, " is at ")
	address, _, _ = strings.Cut(address, " ")
	awaits := func(headline, advice string) { awaitBoard(t, address, headline, advice) }
	awaits("Signing status unknown", "permission to create pods/proxy in namespace "+namespace)

	var ports []any
	for o := range n.Spec.Validators {
		ports = append(ports, fmt.Sprintf("http:validator-%d:26657", o))
	}
	narrow := m{"apiGroups": []any{""}, "resources": []any{"pods/proxy"}, "verbs": []any{"create"}, "resourceNames": ports}
	d.write(t, "replace", role(look, narrow))
	headline := fmt.Sprintf("All %d validators are signing", n.Spec.Validators)
	awaits(headline, "")
	status, code := d.rollcall(t, "status", "--as", who)
	require.Zero(t, code, status)
	require.Regexp(t, "^"+headline, status)

	require.NoError(t, c.Process.Signal(syscall.SIGINT))
	require.NoError(t, c.Wait())
	return headline + ", with " + fmt.Sprint(len(ports)) + " ports of pods and no other right to them"
}

// awaitBoard waits until the page has a headline, and a reason among its advice.
func awaitBoard(t *testing.T, address, headline, why string) {
	t.Helper()
	eventually(t, 30*time.Second, headline, func(ctx context.Context) (bool, string) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, address+"/data.json", nil)
		require.NoError(t, err)
		a, err := http.DefaultClient.Do(r)
		if err != nil {
			return false, err.Error()
		}
		defer a.Body.Close()
		var p struct {
			Headline string
			Advice   []struct{ Why string }
		}
		if err := json.NewDecoder(a.Body).Decode(&p); err != nil {
			return false, err.Error()
		}
		return p.Headline == headline && strings.Contains(fmt.Sprint(p.Advice), why), fmt.Sprintf("%+v", p)
	})
}

// watchersBoard looks at the same page where the watcher serves it.
func watchersBoard(t *testing.T, d *demo) string {
	d.watched(t)
	d.kubectl(t, "set", "env", "deployment/rollcall-watch", "ROLLCALL_BOARD=127.0.0.1:8081")
	d.kubectl(t, "rollout", "status", "deployment/rollcall-watch", "--timeout=2m")
	c := exec.CommandContext(t.Context(), "kubectl", "-n", namespace, "port-forward", "deployment/rollcall-watch", ":8081")
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	line, err := bufio.NewReader(out).ReadString('\n') // Forwarding from 127.0.0.1:PORT -> 8081
	require.NoError(t, err)
	_, address, found := strings.Cut(line, " from ")
	require.True(t, found, line)
	address, _, _ = strings.Cut(address, " ")
	headline := fmt.Sprintf("All %d validators are signing", d.resource(t).Spec.Validators)
	awaitBoard(t, "http://"+address, headline, "")
	require.NoError(t, c.Process.Kill())
	_ = c.Wait() // killed
	return headline
}
