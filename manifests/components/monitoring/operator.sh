#!/bin/sh
# Converts alerts.yaml to a PrometheusRule for the Prometheus Operator.
set -eu
cd "$(dirname "$0")"
{
	printf '# Generated from ../monitoring/alerts.yaml by make generate.\n'
	printf 'apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata:\n  name: rollcall\n  labels: {app.kubernetes.io/name: rollcall}\nspec:\n'
	sed '/^#/d; s/^./  &/' alerts.yaml
} >../prometheus-operator/rules.yaml
