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
	// configMapKey is the key of the document in a ConfigMap.
	configMapKey = "backup.yaml"
	// backupLabel marks a ConfigMap that the next backup may overwrite.
	backupLabel = "rollcall.dev/backup"
	// maxConfigMap is the 1 MiB limit of a ConfigMap, less room for its metadata.
	maxConfigMap = 1<<20 - 8<<10
)

// Place is the location of a backup: "-" for standard output or input, a file path (which may be on a mounted
// PersistentVolume), or configmap/NAME.
type Place string

// configMap returns the name in configmap/NAME.
func (p Place) configMap() (string, bool) { return strings.CutPrefix(string(p), "configmap/") }

// UnmarshalText validates and sets the location.
func (p *Place) UnmarshalText(b []byte) error {
	v := Place(b)
	if name, ok := v.configMap(); v == "" || ok && name == "" {
		return errors.New("must be -, a file path, or configmap/NAME")
	}
	*p = v
	return nil
}

// Write stores a document. A file is replaced atomically, and only its owner can read it. A ConfigMap that is
// not a backup is never overwritten.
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
	err = errors.Join(err, f.Close())
	if err == nil {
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
		m = &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{backupLabel: "true"}},
			Data:       map[string]string{configMapKey: string(b)},
		}
		verb = "create"
		_, err = api.Create(ctx, m, metav1.CreateOptions{FieldManager: "rollcall"})
	case err == nil && m.Labels[backupLabel] != "true":
		return fault.New(fault.Config, "write backup: ConfigMap %s/%s exists and is not a backup", c.Namespace, name).Hint("choose another name")
	case err == nil:
		m.Data = map[string]string{configMapKey: string(b)}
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
		b, ok := m.Data[configMapKey]
		if !ok {
			return nil, fault.New(fault.Config, "read backup: ConfigMap %s/%s has no entry %s", c.Namespace, name, configMapKey)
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
