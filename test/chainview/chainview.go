// Package chainview asks a node of CometBFT what its chain did. Tests judge Rollcall by the
// answers, so it shares no code with Rollcall.
package chainview

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// Node is the way to one: it returns the answer at a port and a path.
type Node func(ctx context.Context, port, path string, params map[string]string) ([]byte, error)

// At is a node on this machine.
func At(ip string) Node {
	client := &http.Client{Timeout: 5 * time.Second}
	return func(ctx context.Context, port, path string, params map[string]string) ([]byte, error) {
		query := url.Values{}
		for name, value := range params {
			query.Set(name, value)
		}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(ip, port)+"/"+path+"?"+query.Encode(), nil)
		if err != nil {
			return nil, err
		}
		res, err := client.Do(req)
		if err != nil {
			return nil, err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s says %s", ip, res.Status)
		}
		return body, err
	}
}

// InPod is a node that is asked through the API server's proxy.
func InPod(pods corev1.PodInterface, name string) Node {
	return func(ctx context.Context, port, path string, params map[string]string) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		return pods.ProxyGet("http", name, port, path, params).DoRaw(ctx)
	}
}

func (n Node) get(ctx context.Context, port, path string, params map[string]string, into any) error {
	body, err := n(ctx, port, path, params)
	if err != nil {
		return fmt.Errorf("ask for %s: %w: %.300s", path, err, body)
	}
	return json.Unmarshal(body, into)
}

// REST asks the API of the Cosmos SDK.
func (n Node) REST(ctx context.Context, path string, into any) error {
	return n.get(ctx, "1317", path, nil, into)
}

// RPC asks CometBFT, and decodes the result.
func (n Node) RPC(ctx context.Context, method string, params map[string]string, into any) error {
	var answer struct{ Result, Error json.RawMessage }
	if err := n.get(ctx, "26657", method, params, &answer); err != nil {
		return err
	}
	if answer.Error != nil {
		return fmt.Errorf("ask for %s: %s", method, answer.Error)
	}
	return json.Unmarshal(answer.Result, into)
}
