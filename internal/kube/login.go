package kube

import (
	"fmt"
	"time"

	"k8s.io/client-go/rest"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// The timeouts for an interactive login. That of a member cluster is short, so that an unreachable member does not
// delay a command that could use the others.
const (
	LoginTimeout       = 10 * time.Minute
	MemberLoginTimeout = time.Minute
)

// Login runs the credential plugin of a configuration, if it has one. client-go would run it within the deadline
// of the first request. It keeps the credentials for all clients of the process, until they expire.
func Login(c *rest.Config, timeout time.Duration) error {
	if c.ExecProvider == nil {
		return nil
	}
	done := make(chan error, 1)
	go func() {
		t, err := c.TransportConfig()
		if err == nil && t.HasCertCallback() { // also for a plugin that returns a token, but not with --token
			_, err = t.TLS.GetCertHolder.GetCert()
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
		return fault.New(fault.Transient, "cannot log in to %s with the credential plugin %s", c.Host, c.ExecProvider.Command).
			Because("%w", err).
			Hint("log in with your provider's tool, and %s", remedy.CommandAgain)
	}
	return nil
}
