package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

const (
	// entry of a ConfigMap that holds the document.
	entry = "backup.yaml"
	// label of a ConfigMap that may be overwritten by the next backup.
	label = "rollcall.dev/backup"
	// maxConfigMap is what etcd takes by default, less the object around it.
	maxConfigMap = 1<<20 - 8<<10
)

// Place is where a document is: "-" for standard output or input, a file's
// path (on a PersistentVolume, its mount path), or configmap/NAME.
type Place string

// configMap returns the name in configmap/NAME.
func (p Place) configMap() (string, bool) { return strings.CutPrefix(string(p), "configmap/") }

// UnmarshalText accepts what a Place may be.
func (p *Place) UnmarshalText(b []byte) error {
	v := Place(b)
	if name, ok := v.configMap(); v == "" || ok && name == "" {
		return errors.New("must be -, a file path, or configmap/NAME")
	}
	*p = v
	return nil
}

// Write puts the document there. A file is replaced as a whole or not at all,
// and readable by its owner only. A ConfigMap that isn't a backup is left alone.
func (p Place) Write(ctx context.Context, c *kube.Clients, b []byte) error {
	if name, ok := p.configMap(); ok {
		return writeConfigMap(ctx, c, name, b)
	}
	if p == "-" {
		_, err := os.Stdout.Write(b)
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(string(p)), ".rollcall-backup-*")
	if err != nil {
		return fault.New(fault.Config, "write backup: %w", err).Hint("specify a path in an existing, writable directory")
	}
	defer os.Remove(f.Name()) //nolint:errcheck // gone after the rename
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), string(p))
	}
	if err != nil {
		return fault.New(fault.Config, "write backup: %w", err)
	}
	return nil
}

func writeConfigMap(ctx context.Context, c *kube.Clients, name string, b []byte) error {
	if len(b) > maxConfigMap {
		return fault.New(fault.Config, "write backup: the document has %d bytes, but a ConfigMap holds at most %d", len(b), maxConfigMap).Hint("write the backup to a file or a PersistentVolume")
	}
	api := c.Kube.CoreV1().ConfigMaps(c.Namespace)
	m, err := api.Get(ctx, name, metav1.GetOptions{})
	verb := "get"
	switch {
	case apierrors.IsNotFound(err):
		m = &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{label: "true"}}, Data: map[string]string{entry: string(b)}}
		verb = "create"
		_, err = api.Create(ctx, m, metav1.CreateOptions{FieldManager: "rollcall"})
	case err == nil && m.Labels[label] != "true":
		return fault.New(fault.Config, "write backup: ConfigMap %s/%s exists and is not a backup", c.Namespace, name).Hint("choose another name")
	case err == nil:
		m.Data = map[string]string{entry: string(b)}
		verb = "update"
		_, err = api.Update(ctx, m, metav1.UpdateOptions{FieldManager: "rollcall"})
	}
	if err != nil {
		return fmt.Errorf("write backup: %w", kube.Explain(err, verb, "configmaps", c.Namespace, name))
	}
	return nil
}

// Read gets the document's text.
func (p Place) Read(ctx context.Context, c *kube.Clients) ([]byte, error) {
	if name, ok := p.configMap(); ok {
		m, err := c.Kube.CoreV1().ConfigMaps(c.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("read backup: %w", kube.Explain(err, "get", "configmaps", c.Namespace, name))
		}
		b, ok := m.Data[entry]
		if !ok {
			return nil, fault.New(fault.Config, "read backup: ConfigMap %s/%s has no entry %s", c.Namespace, name, entry)
		}
		return []byte(b), nil
	}
	in := os.Stdin
	if p != "-" {
		f, err := os.Open(string(p))
		if err != nil {
			return nil, fault.New(fault.Config, "read backup: %w", err)
		}
		defer f.Close() //nolint:errcheck // only read
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, MaxSize+1))
	if err != nil {
		return nil, fault.New(fault.Config, "read backup: %w", err)
	}
	return b, nil
}
