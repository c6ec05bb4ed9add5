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

// Definitions returns what a cluster needs once: the CRDs, their guard and the ClusterRole.
func Definitions() ([]byte, error) {
	crds, err := embedded("manifests/crds")
	if err != nil {
		return nil, err
	}
	others, err := embedded("manifests/cluster")
	if err != nil {
		return nil, err
	}
	text, err := encode(append(crds, others...))
	return append([]byte(definitionsHead), text...), err
}

// embedded returns the objects of a folder of manifests.
func embedded(dir string) (all []*yaml.Node, err error) {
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

// Rollcall returns Rollcall's own part of the file: manifests/base with the components network-roles, cronjob and
// watcher for this namespace, and the network's Role. Argo's templates are included only if argo is true.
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
		objects, err := embedded(dir)
		if err != nil {
			return nil, err
		}
		all = append(all, objects...)
	}
	for _, d := range all {
		object := d.Content[0]
		meta := field(object, "metadata")
		set(meta, "namespace", o.Name)
		if field(meta, "labels") == nil {
			meta.Content = append(meta.Content, text("labels"), &yaml.Node{Kind: yaml.MappingNode})
		}
		set(field(meta, "labels"), "app.kubernetes.io/name", "rollcall")
		set(field(meta, "labels"), "app.kubernetes.io/part-of", "rollcall")
		if kind(d) == "Role" && field(meta, "name").Value == "rollcall" {
			if err := withoutDefaultNames(object); err != nil {
				return nil, err
			}
		}
		o.adapt(object)
	}
	role, err := o.role()
	if err != nil {
		return nil, err
	}
	return encode(append(all, role...))
}

// adapt puts this network's image and namespace into an object.
func (o *Options) adapt(n *yaml.Node) {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		switch {
		case key == "image" && value.Value == "rollcall":
			value.SetString(o.RollcallImage)
		case key == "subjects":
			for _, s := range value.Content {
				set(s, "namespace", o.Name)
			}
		}
	}
	for _, c := range n.Content {
		o.adapt(c)
	}
}

func text(s string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(s)
	return n
}

// field returns the value of a key; nil if there is none.
func field(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n != nil && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

// drop a key, if it is there.
func drop(n *yaml.Node, key string) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			n.Content = slices.Delete(n.Content, i, i+2)
			return
		}
	}
}

// set a key to a text.
func set(n *yaml.Node, key, value string) {
	if is := field(n, key); is != nil {
		is.SetString(value)
		return
	}
	n.Content = append(n.Content, text(key), text(value))
}

func kind(d *yaml.Node) string {
	if is := field(d.Content[0], "kind"); is != nil {
		return is.Value
	}
	return ""
}

// digest tells two versions of a Job apart by all that they say.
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
