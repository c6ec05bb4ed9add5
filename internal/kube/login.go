package kube

import (
	"fmt"
	"time"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The timeouts for an interactive login. MemberLoginTimeout applies to each member cluster, which is one of the
// Kubernetes clusters of a validator network that spans several. It is short, so that an unreachable cluster does not
// delay a command that could use the other clusters.
const (
	LoginTimeout       = 10 * time.Minute
	MemberLoginTimeout = time.Minute
)

// Login runs the configuration's credential plugin, if it has one, before any request is sent. Without this call,
// client-go would run the plugin during the first request, whose deadline is too short for an interactive login.
// client-go caches the credentials for all clients of the process, until they expire.
func Login(config *rest.Config, timeout time.Duration) error {
	if config.ExecProvider == nil {
		return nil
	}
	done := make(chan error, 1)
	go func() {
		transportConfig, err := config.TransportConfig()
		// Calling the client certificate callback makes client-go run the plugin, even a plugin that returns a token
		// instead of a certificate. If the user has passed --token, client-go skips the plugin and sets no callback.
		if err == nil && transportConfig.HasCertCallback() {
			_, err = transportConfig.TLS.GetCertHolder.GetCert()
		}
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-time.After(timeout):
		err = fmt.Errorf("it has not finished within %s", timeout)
	}
	if err != nil {
		return fault.New(fault.Transient, "cannot log in to %s with the credential plugin %s", config.Host, config.ExecProvider.Command).
			Because("%w", err).
			WithAdvice("log in with your provider's tool, and %s", remedy.RunCommandAgain)
	}
	return nil
}
