package hazard

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file limits advice to the fields that the installed Flux or Argo CD supports. If a user commits an unknown
// field, the API server either drops the field, or rejects the apply of every later commit.

// versionedField is a field of a tool's spec that its older releases lack.
type versionedField struct {
	path       string // below spec
	minVersion string // the first release of the tool that has it
}

var (
	// The fields of a Kustomization, a HelmRelease and an Application that need a recent release of their tool.
	ignoreField      = versionedField{"ignore", "2.9"}
	strategyField    = versionedField{"upgrade.strategy", "2.7"}
	expressionsField = versionedField{"healthCheckExprs", "2.5"}
	refreshField     = versionedField{"syncPolicy.retry.refresh", "3.2"}
)

// openAPISchema is the part of a schema that lists fields.
type openAPISchema struct {
	Properties   map[string]openAPISchema
	KeepsUnknown bool                      `json:"x-kubernetes-preserve-unknown-fields"`
	Kinds        []schema.GroupVersionKind `json:"x-kubernetes-group-version-kind"`
}

func (s openAPISchema) has(path string) bool {
	for name := range strings.SplitSeq(path, ".") {
		field, found := s.Properties[name]
		if !found {
			return s.KeepsUnknown
		}
		s = field
	}
	return true
}

// adviceForField adapts advice that tells the user to set a field. It returns the advice unchanged if the installed
// tool supports the field, and otherwise advises an upgrade of the tool. If support is unknown, it adds the minimum
// version to the advice.
func (s *search) adviceForField(ctx context.Context, kind *gitOpsOwnerKind, field versionedField, advice remedy.Advice) remedy.Advice {
	if field == (versionedField{}) {
		return advice
	}
	installedSchema, cached := s.schemas[kind]
	if !cached {
		installedSchema = s.readSchema(ctx, kind)
		s.schemas[kind] = installedSchema
	}
	switch {
	case installedSchema == nil:
		return remedy.New("with %s %s or later, %s", kind.tool, field.minVersion, advice)
	case installedSchema.has("spec." + field.path):
		return advice
	}
	return remedy.New("upgrade %s to %s or later, because its %s has no field spec.%s", kind.tool, field.minVersion, kind.kind, field.path)
}

// readSchema returns the schema of a kind from the API server's OpenAPI document; nil if it is unavailable. Every user
// has permission to read that document, whereas reading the CRD needs a permission.
func (s *search) readSchema(ctx context.Context, kind *gitOpsOwnerKind) *openAPISchema {
	client := s.clients.Kube.Discovery().RESTClient()
	if client == nil {
		return nil
	}
	version := kind.resource.GroupVersion()
	raw, err := client.Get().AbsPath("/openapi/v3/apis", version.Group, version.Version).SetHeader("Accept", "application/json").DoRaw(ctx)
	var document struct {
		Components struct{ Schemas map[string]openAPISchema }
	}
	if err != nil || json.Unmarshal(raw, &document) != nil {
		return nil
	}
	for _, candidate := range document.Components.Schemas {
		if slices.Contains(candidate.Kinds, version.WithKind(kind.kind)) {
			return &candidate
		}
	}
	return nil
}
