package hazard

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// This file limits advice to the fields that the installed Flux or Argo CD serves. An unknown field in a commit is
// either dropped, or fails the apply of every later commit.

// newField is a field of a tool's spec that its older releases lack.
type newField struct {
	path  string // below spec
	since string // the first release of the tool that has it
}

var (
	ignoreField      = newField{"ignore", "2.9"}
	strategyField    = newField{"upgrade.strategy", "2.7"}
	expressionsField = newField{"healthCheckExprs", "2.5"}
	refreshField     = newField{"syncPolicy.retry.refresh", "3.2"}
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

// ifServed returns a fix that sets a field, or the advice to upgrade a tool that lacks the field.
func (s *search) ifServed(ctx context.Context, kind *managerKind, field newField, fix remedy.Advice) remedy.Advice {
	if field == (newField{}) {
		return fix
	}
	served, known := s.schemas[kind]
	if !known {
		served = s.readSchema(ctx, kind)
		s.schemas[kind] = served
	}
	switch {
	case served == nil:
		return remedy.New("with %s %s or later, %s", kind.tool, field.since, fix)
	case served.has("spec." + field.path):
		return fix
	}
	return remedy.New("upgrade %s to %s or later, because its %s has no field spec.%s", kind.tool, field.since, kind.kind, field.path)
}

// readSchema returns nil if the schema is unknown. Every user may read the OpenAPI document, unlike the CRD.
func (s *search) readSchema(ctx context.Context, kind *managerKind) *openAPISchema {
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
