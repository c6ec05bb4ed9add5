package devnet

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/rollcall-dev/rollcall"
)

const definitionsHead = `# Never "kubectl delete -f" this file: that deletes every ValidatorNetwork with its status.
`

// Definitions returns the cluster-scoped objects, which are installed once per cluster: the CRDs, the admission
// policy that protects them, and the ClusterRole.
func Definitions() ([]byte, error) {
	crds, err := readManifests("manifests/crds")
	if err != nil {
		return nil, err
	}
	others, err := readManifests("manifests/cluster")
	if err != nil {
		return nil, err
	}
	text, err := encode(append(crds, others...))
	return append([]byte(definitionsHead), text...), err
}

// readManifests returns the objects in a directory of the embedded manifests.
func readManifests(dir string) (all []*yaml.Node, err error) {
	files, err := fs.ReadDir(rollcall.Manifests, dir)
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	for _, f := range files {
		if f.Name() == "kustomization.yaml" {
			continue
		}
		text, err := fs.ReadFile(rollcall.Manifests, path.Join(dir, f.Name()))
		if err != nil {
			return nil, fmt.Errorf("read manifests: %w", err)
		}
		docs, err := documents(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		all = append(all, docs...)
	}
	return all, nil
}

// Rollcall returns the part of the manifest that installs Rollcall in the network's namespace: manifests/base, the
// components network-roles, cronjob and watcher, and the network's Role. Argo's WorkflowTemplates are included only
// if argo is true.
func (o *Options) Rollcall(argo bool) ([]byte, error) {
	dirs := []string{"manifests/base"}
	if argo {
		dirs = append(dirs, "workflows/templates")
	}
	if o.Each {
		dirs = append(dirs, "manifests/components/own-workloads")
	}
	if !o.WithoutReconcile {
		dirs = append(dirs, "manifests/components/cronjob", "manifests/components/watcher")
	}
	var all []*yaml.Node
	for _, dir := range dirs {
		objects, err := readManifests(dir)
		if err != nil {
			return nil, err
		}
		all = append(all, objects...)
	}
	for _, d := range all {
		object := d.Content[0]
		meta := field(object, "metadata")
		setField(meta, "namespace", o.Name)
		if field(meta, "labels") == nil {
			meta.Content = append(meta.Content, text("labels"), &yaml.Node{Kind: yaml.MappingNode})
		}
		setField(field(meta, "labels"), "app.kubernetes.io/name", "rollcall")
		setField(field(meta, "labels"), "app.kubernetes.io/part-of", "rollcall")
		if kind(d) == "Role" && field(meta, "name").Value == "rollcall" {
			if err := keepSharedRules(object); err != nil {
				return nil, err
			}
		}
		o.setImageAndNamespace(object)
		o.addPullSecrets(d)
	}
	role, err := o.role()
	if err != nil {
		return nil, err
	}
	return encode(append(all, role...))
}

// setImageAndNamespace recursively sets Rollcall's image, and the namespace of RBAC subjects.
func (o *Options) setImageAndNamespace(n *yaml.Node) {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		switch {
		case key == "image" && value.Value == "rollcall":
			value.SetString(o.RollcallImage)
		case key == "subjects":
			for _, s := range value.Content {
				setField(s, "namespace", o.Name)
			}
		}
	}
	for _, c := range n.Content {
		o.setImageAndNamespace(c)
	}
}

func text(s string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(s)
	return n
}

// field returns the value of a key in a YAML mapping, or nil if the key is absent.
func field(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n != nil && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

// deleteField removes a key from a YAML mapping.
func deleteField(n *yaml.Node, key string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			n.Content = slices.Delete(n.Content, i, i+2)
			return
		}
	}
}

// setField sets a key of a YAML mapping to a string.
func setField(n *yaml.Node, key, value string) {
	if existing := field(n, key); existing != nil {
		existing.SetString(value)
		return
	}
	n.Content = append(n.Content, text(key), text(value))
}

func kind(d *yaml.Node) string {
	if value := field(d.Content[0], "kind"); value != nil {
		return value.Value
	}
	return ""
}

// digest returns a short hash of a Job's template and of all values. A changed Job thus gets a new name.
func (t template) digest(job *yaml.Node) (string, error) {
	text, err := encode([]*yaml.Node{job})
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	sum.Write(text)
	fmt.Fprintln(sum, t.count)
	for _, name := range slices.Sorted(maps.Keys(t.values)) {
		fmt.Fprintln(sum, name, t.values[name])
	}
	const digits = 8
	return hex.EncodeToString(sum.Sum(nil))[:digits], nil
}
