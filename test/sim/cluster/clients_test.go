package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/util/flowcontrol"
)

func TestAClientIsNeverThrottled(t *testing.T) {
	clients, _, err := new(Cluster).Connect(nil)
	require.NoError(t, err)
	limiter := clients.Kube.CoreV1().RESTClient().GetRateLimiter()
	require.IsType(t, flowcontrol.NewFakeAlwaysRateLimiter(), limiter)
}
