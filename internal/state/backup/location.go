package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/rollcall-dev/rollcall/internal/textfile"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

const (
	// configMapKey is the key of the document in a ConfigMap.
	configMapKey = "backup.yaml"
	// backupLabel marks a ConfigMap as a backup. Only such a ConfigMap is overwritten by the next backup.
	backupLabel = "rollcall.dev/backup"
	// maxConfigMapBytes is the size in bytes of the largest document that fits in a ConfigMap: 1 MiB, minus 8 KiB for the
	// metadata.
	maxConfigMapBytes = 1<<20 - 8<<10
)

// Location is the location of a backup: "-" for standard output or input, a file path (which may be on a mounted
// PersistentVolume), or configmap/NAME.
type Location string

// configMap returns the name in configmap/NAME.
func (p Location) configMap() (string, bool) { return strings.CutPrefix(string(p), "configmap/") }

// UnmarshalText validates and sets the location.
func (p *Location) UnmarshalText(text []byte) error {
	location := Location(text)
	if name, isConfigMap := location.configMap(); location == "" || isConfigMap && name == "" {
		return errors.New("must be -, a file path, or configmap/NAME")
	}
	*p = location
	return nil
}

// Write stores a document, and returns its size in bytes. A file is replaced atomically, and only its owner can read it.
// Only an earlier backup is ever replaced, and only if the document has all of its keys.
func (p Location) Write(ctx context.Context, clients *kube.Clients, document *Document, dryRun bool) (size int, _ error) {
	content, err := document.Marshal()
	if err != nil {
		return 0, err
	}
	mayReplace := func(previous []byte) error { return document.checkReplaces(previous, p) }
	switch name, isConfigMap := p.configMap(); {
	case isConfigMap:
		err = writeConfigMap(ctx, clients, name, content, mayReplace, dryRun)
	case p != "-":
		err = p.writeFile(ctx, content, mayReplace, dryRun)
	case !dryRun:
		_, err = os.Stdout.Write(content)
	}
	return len(content), err
}

func (p Location) writeFile(ctx context.Context, content []byte, mayReplace func([]byte) error, dryRun bool) error {
	if info, err := os.Stat(string(p)); err == nil {
		if !info.Mode().IsRegular() {
			return fault.New(fault.Config, "write backup: %s is not a file", p).WithAdvice("specify a file name, or - for standard output")
		}
		previous, err := p.Read(ctx, nil)
		if err == nil {
			err = mayReplace(previous)
		}
		if err != nil {
			return err
		}
	}
	if dryRun {
		return nil
	}
	tempFile, err := os.CreateTemp(filepath.Dir(string(p)), ".rollcall-backup-*")
	if err != nil {
		return fault.New(fault.Config, "write backup: %w", err).WithAdvice("specify a path in an existing, writable directory")
	}
	defer os.Remove(tempFile.Name()) //nolint:errcheck // gone after the rename
	_, err = tempFile.Write(content)
	if err == nil {
		err = tempFile.Sync()
	}
	err = errors.Join(err, tempFile.Close())
	if err == nil {
		err = os.Rename(tempFile.Name(), string(p))
	}
	if err != nil {
		return fault.New(fault.Config, "write backup: %w", err)
	}
	return nil
}

func writeConfigMap(ctx context.Context, clients *kube.Clients, name string, content []byte, mayReplace func([]byte) error, dryRun bool) error {
	if len(content) > maxConfigMapBytes {
		return fault.New(fault.Config, "write backup: the document has %d bytes, but a ConfigMap holds at most %d", len(content), maxConfigMapBytes).
			WithAdvice("write the backup to a file or a PersistentVolume")
	}
	configMaps := clients.Kube.CoreV1().ConfigMaps(clients.Namespace)
	configMap, err := configMaps.Get(ctx, name, metav1.GetOptions{})
	verb := "get"
	var dryRunOption []string
	if dryRun {
		dryRunOption = []string{metav1.DryRunAll}
	}
	switch {
	case apierrors.IsNotFound(err):
		configMap = &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{backupLabel: "true"}},
			Data:       map[string]string{configMapKey: string(content)},
		}
		verb = "create"
		_, err = configMaps.Create(ctx, configMap, metav1.CreateOptions{FieldManager: "rollcall", DryRun: dryRunOption})
	case err == nil && configMap.Labels[backupLabel] != "true":
		return fault.New(fault.Config, "write backup: ConfigMap %s/%s exists and is not a backup", clients.Namespace, name).WithAdvice("choose another name")
	case err == nil:
		if err := mayReplace([]byte(configMap.Data[configMapKey])); err != nil {
			return err
		}
		configMap.Data = map[string]string{configMapKey: string(content)}
		verb = "update"
		_, err = configMaps.Update(ctx, configMap, metav1.UpdateOptions{FieldManager: "rollcall", DryRun: dryRunOption})
	}
	if err != nil {
		return fmt.Errorf("write backup: %w", kube.WrapAPIError(err, verb, "configmaps", clients.Namespace, name))
	}
	return nil
}

// Read gets the document's text.
func (p Location) Read(ctx context.Context, clients *kube.Clients) ([]byte, error) {
	if name, ok := p.configMap(); ok {
		configMap, err := clients.Kube.CoreV1().ConfigMaps(clients.Namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return nil, fmt.Errorf("read backup: %w", kube.WrapAPIError(err, "get", "configmaps", clients.Namespace, name))
		}
		content, ok := configMap.Data[configMapKey]
		if !ok {
			return nil, fault.New(fault.Config, "read backup: ConfigMap %s/%s has no entry %s", clients.Namespace, name, configMapKey)
		}
		return []byte(content), nil
	}
	input := os.Stdin
	if p != "-" {
		f, err := os.Open(string(p))
		if err != nil {
			return nil, fault.New(fault.Config, "read backup: %w", err)
		}
		defer f.Close() //nolint:errcheck // only read
		input = f
	}
	content, err := textfile.Read(input, MaxSize)
	if err != nil {
		return nil, fault.New(fault.Config, "read backup: %w", err)
	}
	return content, nil
}
