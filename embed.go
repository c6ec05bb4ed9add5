// Package rollcall has the manifests of this version, for programs that install them.
package rollcall

import "embed"

// Manifests are the cluster-wide part, the base, the permissions of the components, the reconcile CronJob, the watcher
// and the WorkflowTemplates.
//
//go:embed manifests/crds/*.yaml manifests/cluster/*.yaml manifests/base/*.yaml manifests/components/*/rbac.yaml workflows/templates/*.yaml
//go:embed manifests/components/cronjob/cronjob.yaml manifests/components/watcher/deployment.yaml
var Manifests embed.FS
