package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// crd holds the parts of a CustomResourceDefinition that the reference shows.
type crd struct {
	Spec struct {
		Group string
		Names struct {
			Kind       string
			ShortNames []string
		}
		Versions []struct {
			Name   string
			Schema struct{ OpenAPIV3Schema schema }
		}
	}
}

type schema struct {
	Type, Description, Pattern             string
	Default                                json.RawMessage
	Enum, Required                         []string
	Minimum, Maximum, MinLength, MaxLength *int64
	MinItems, MaxItems, MaxProperties      *int64
	Properties                             map[string]schema
	Items                                  *schema
	AdditionalProperties                   *schema
	Validations                            []struct{ Message string } `json:"x-kubernetes-validations"`
}

func writeAPI(p *page, repo fs.FS) error {
	p.paragraph("# Custom resources")
	for _, plural := range []string{"validatornetworks", "deploymentlocks"} {
		raw, err := fs.ReadFile(repo, "manifests/crds/rollcall.dev_"+plural+".yaml")
		if err != nil {
			return err
		}
		var c crd
		if err := yaml.Unmarshal(raw, &c); err != nil {
			return fmt.Errorf("parse the CRD of %s: %w", plural, err)
		}
		for _, version := range c.Spec.Versions {
			root := version.Schema.OpenAPIV3Schema
			p.paragraph("## " + c.Spec.Names.Kind)
			p.paragraph(fmt.Sprintf("API version %s; short name %s.", code(c.Spec.Group+"/"+version.Name), code(c.Spec.Names.ShortNames...)))
			p.paragraph(plain(root.Description))
			if rules := root.constraints(); len(rules) > 0 {
				p.paragraph("Validation: " + strings.Join(rules, "; ") + ".")
			}
			for _, part := range []string{"spec", "status"} {
				if s, ok := root.Properties[part]; ok {
					p.paragraph("### " + c.Spec.Names.Kind + " " + part)
					p.table(s.rows(part, slices.Contains(root.Required, part)), "field", "type", "default", "meaning", "validation")
				}
			}
		}
	}
	return nil
}

// rows describes the field at path and every field below it.
func (s schema) rows(path string, required bool) [][]string {
	value := code(strings.Trim(string(s.Default), `"`))
	if required && value == "" {
		value = "required"
	}
	constraints, parent, prefix := s.constraints(), s, path+"."
	if s.Items != nil {
		constraints, parent, prefix = append(constraints, s.Items.constraints()...), *s.Items, path+"[]."
	}
	rows := [][]string{{code(path), s.typeName(), value, plain(s.Description), strings.Join(constraints, "; ")}}
	for _, name := range slices.Sorted(maps.Keys(parent.Properties)) {
		rows = append(rows, parent.Properties[name].rows(prefix+name, slices.Contains(parent.Required, name))...)
	}
	return rows
}

func (s schema) typeName() string {
	switch {
	case s.Items != nil:
		return "list of " + s.Items.typeName() + "s"
	case s.AdditionalProperties != nil:
		return "map of " + s.AdditionalProperties.typeName() + "s"
	}
	return s.Type
}

func (s schema) constraints() []string {
	var all []string
	if len(s.Enum) > 0 {
		all = append(all, "one of "+code(s.Enum...))
	}
	for _, bound := range []struct {
		format string
		value  *int64
	}{
		{"≥ %d", s.Minimum}, {"≤ %d", s.Maximum}, {"length ≥ %d", s.MinLength}, {"length ≤ %d", s.MaxLength},
		{"items ≥ %d", s.MinItems}, {"items ≤ %d", s.MaxItems}, {"entries ≤ %d", s.MaxProperties},
	} {
		if bound.value != nil {
			all = append(all, fmt.Sprintf(bound.format, *bound.value))
		}
	}
	if s.Pattern != "" {
		all = append(all, "matches "+code(s.Pattern))
	}
	for _, rule := range s.Validations {
		if rule.Message != "" {
			all = append(all, plain(rule.Message))
		}
	}
	return all
}
