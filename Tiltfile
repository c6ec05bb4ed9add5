# Run `tilt up` and edit the code; the next run uses the change. Tilt deploys the demo to the current context:
#   kind, k3d, minikube    tilt up
#   the embedded cluster   make up && eval "$(make -s env)" && tilt up
# It needs neither a container engine nor Argo. `make up` keeps the chain and its count of validators.
context = k8s_context()
settings = {'KUBE_CONTEXT': context}
if context == os.getenv('ROLLCALL_CLUSTER', 'rollcall'):
    allow_k8s_contexts(context)
    settings['LOAD'] = os.getenv('LOAD', 'bin/cluster --name %s load' % context)

# Tilt refuses local(), but not local_resource(), for a context that may be a production cluster.
local(['true'], quiet = True, echo_off = True)

where = ['--context', context, '--namespace', 'rollcall-demo']

local_resource(
    'rollcall',
    cmd = 'make up && kubectl --context "$KUBE_CONTEXT" --namespace rollcall-demo rollout restart deployment/rollcall-watch',
    env = settings,
    deps = ['api', 'cmd', 'go.mod', 'go.sum', 'images', 'internal', 'manifests', 'steps', 'workflows'],
    ignore = ['**/*_test.go', '**/testdata', '**/*.md'],
)

local_resource('verify', cmd = ['bin/kubectl-rollcall', 'verify'] + where, resource_deps = ['rollcall'])

# These start with their buttons in Tilt's UI.
for name, count in [('scale-up', '5'), ('scale-down', '4')]:
    local_resource(name, cmd = ['bin/kubectl-rollcall', 'scale', count] + where, auto_init = False, resource_deps = ['rollcall'])

local_resource(
    'rpc',
    serve_cmd = ['kubectl', 'port-forward', 'service/validator-rpc', '26657', '1317'] + where,
    links = [link('http://localhost:26657/validators', 'validators')],
    auto_init = False,
    resource_deps = ['rollcall'],
)
