#!/bin/sh
# Writes alerts.yaml as the PrometheusRule that the Prometheus Operator takes.
set -eu
cd "$(dirname "$0")"
{
	printf '# Made from ../monitoring/alerts.yaml by make generate.\n'
	printf 'apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule\nmetadata:\n  name: rollcall\n  labels: {app.kubernetes.io/name: rollcall}\nspec:\n'
	sed '/^#/d; s/^/  /' alerts.yaml
} >../prometheus-operator/rules.yaml
