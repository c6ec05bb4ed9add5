package devnet

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/rollcall-dev/rollcall"
	"github.com/rollcall-dev/rollcall/internal/yamltext"
)

// This file generates the manifests that install Rollcall itself, from the YAML files that are embedded in the binary.
// It also has the helpers that edit a parsed YAML document.

const clusterObjectsHeader = `# Never "kubectl delete -f" this file: that deletes the guard, and then every ValidatorNetwork with its status.
`

// ClusterObjects returns the cluster-scoped objects, which are installed once per cluster: the CRDs, the admission
// policy that protects them, and the ClusterRole.
func ClusterObjects() ([]byte, error) {
	crds, err := readManifests("manifests/crds")
	if err != nil {
		return nil, err
	}
	others, err := readManifests("manifests/cluster")
	if err != nil {
		return nil, err
	}
	encoded, err := yamltext.EncodeDocuments(append(crds, others...))
	return append([]byte(clusterObjectsHeader), encoded...), err
}

// readManifests returns the objects in a directory of the embedded manifests.
func readManifests(dir string) (objects []*yaml.Node, err error) {
	files, err := fs.ReadDir(rollcall.Manifests, dir)
	if err != nil {
		return nil, fmt.Errorf("read manifests: %w", err)
	}
	for _, f := range files {
		if f.Name() == "kustomization.yaml" || f.Name() == "images.yaml" { // kustomize's own files
			continue
		}
		content, err := fs.ReadFile(rollcall.Manifests, path.Join(dir, f.Name()))
		if err != nil {
			return nil, fmt.Errorf("read manifests: %w", err)
		}
		docs, err := parseDocuments(content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Name(), err)
		}
		objects = append(objects, docs...)
	}
	return objects, nil
}

// RollcallManifest returns the part of the manifest that installs Rollcall in the network's namespace: the objects in
// manifests/base, the Roles for users, the CronJob and the Deployment that repair the network automatically, and the network's
// Role. Argo's WorkflowTemplates are included only if withArgo is true.
func (o *Options) RollcallManifest(withArgo bool) ([]byte, error) {
	dirs := []string{"manifests/base", "manifests/components/user-roles"}
	if withArgo {
		dirs = append(dirs, "workflows/templates")
	}
	if o.StatefulSetPerValidator {
		dirs = append(dirs, "manifests/components/own-workloads")
	}
	if !o.WithoutReconcile {
		dirs = append(dirs, "manifests/components/cronjob", "manifests/components/watcher")
	}
	var docs []*yaml.Node
	for _, dir := range dirs {
		objects, err := readManifests(dir)
		if err != nil {
			return nil, err
		}
		docs = append(docs, objects...)
	}
	for _, doc := range docs {
		object := doc.Content[0]
		meta := yamlField(object, "metadata")
		setField(meta, "namespace", o.Name)
		if yamlField(meta, "labels") == nil {
			meta.Content = append(meta.Content, stringNode("labels"), &yaml.Node{Kind: yaml.MappingNode})
		}
		setField(yamlField(meta, "labels"), "app.kubernetes.io/name", "rollcall")
		setField(yamlField(meta, "labels"), "app.kubernetes.io/part-of", "rollcall")
		o.setImageAndNamespace(object)
		o.addPullSecrets(doc)
	}
	role, err := o.roleDocuments()
	if err != nil {
		return nil, err
	}
	return yamltext.EncodeDocuments(append(docs, role...))
}

// setImageAndNamespace recursively sets Rollcall's image, and the namespace of RBAC subjects.
func (o *Options) setImageAndNamespace(n *yaml.Node) {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i].Value, n.Content[i+1]
		switch {
		case key == "image" && value.Value == "rollcall":
			setString(value, o.RollcallImage)
		case key == "subjects":
			for _, subject := range value.Content {
				setField(subject, "namespace", o.Name)
			}
		}
	}
	for _, child := range n.Content {
		o.setImageAndNamespace(child)
	}
}

func stringNode(s string) *yaml.Node {
	n := &yaml.Node{}
	_ = n.Encode(s) // cannot fail for a string. Unlike SetString, it quotes words such as "no", which kubectl reads as booleans.
	return n
}

// setString changes the value of a scalar, and keeps its comments.
func setString(n *yaml.Node, s string) {
	encoded := stringNode(s)
	n.Tag, n.Value, n.Style = encoded.Tag, encoded.Value, encoded.Style
}

// yamlField returns the value of a key in a YAML mapping, or nil if the key is absent.
func yamlField(n *yaml.Node, key string) *yaml.Node {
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
	if existing := yamlField(n, key); existing != nil {
		setString(existing, value)
		return
	}
	n.Content = append(n.Content, stringNode(key), stringNode(value))
}

// kindOf returns the Kubernetes kind of a YAML document, or an empty string.
func kindOf(d *yaml.Node) string {
	if value := yamlField(d.Content[0], "kind"); value != nil {
		return value.Value
	}
	return ""
}

// jobDigest returns a short hash of a Job's YAML and of all template values. The hash is part of the Job's name. A Job is
// immutable, so a changed Job needs a new name.
func (t template) jobDigest(job *yaml.Node) (string, error) {
	encoded, err := yamltext.EncodeDocuments([]*yaml.Node{job})
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	sum.Write(encoded)
	fmt.Fprintln(sum, t.repeatCount)
	for _, name := range slices.Sorted(maps.Keys(t.values)) {
		fmt.Fprintln(sum, name, t.values[name])
	}
	const digits = 8
	return hex.EncodeToString(sum.Sum(nil))[:digits], nil
}
