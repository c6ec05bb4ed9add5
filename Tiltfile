# Local development loop: run `tilt up` and edit the code; the next run uses the change. Requires tilt, Go and
# kubectl; the buttons also require argo. Supported clusters:
#   the embedded cluster   make up && eval "$(make -s env)" && tilt up
#   kind, k3d              with Argo Workflows installed
#
# No container engine is required. The objects that hold the chain's state (keys, genesis, the StatefulSet,
# the ValidatorNetwork) are created once and never reapplied, because that would reset the number of
# validators.
load('ext://uibutton', 'cmd_button', 'text_input', 'choice_input')

NAMESPACE = 'rollcall-demo'
GO = 'CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w"'

context = k8s_context()
if context.startswith('kind-'):
    LOAD = 'kind load image-archive --name ' + context[len('kind-'):]
elif context.startswith('k3d-'):
    LOAD = 'k3d image import --cluster ' + context[len('k3d-'):]
else:
    # The embedded cluster's context has the cluster's name. Another context could have the same name, so
    # check for the cluster tool too.
    config.define_string('cluster', args = False, usage = 'name of the embedded cluster')
    name = config.parse().get('cluster', os.getenv('ROLLCALL_CLUSTER', 'rollcall'))
    if context != name or not os.path.exists('bin/cluster'):
        fail('context "%s" is neither kind, k3d, nor the embedded cluster "%s" (make up; eval "$(make -s env)")' % (context, name))
    allow_k8s_contexts(context)
    LOAD = 'bin/cluster --name %s load' % name

# Build the image with the script in images/, and load the archive into the cluster.
custom_build(
    'local.test/rollcall',
    ' && '.join([
        'mkdir -p bin out',
        GO + ' -o bin/rollcall ./cmd/rollcall',
        'images/rollcall/image.sh bin --tag "$EXPECTED_REF" --output out/rollcall-tilt.tar',
        LOAD + ' out/rollcall-tilt.tar',
    ]),
    deps = ['api', 'cmd', 'go.mod', 'go.sum', 'images/build', 'images/rollcall', 'internal', 'steps'],
    ignore = ['**/*_test.go', '**/testdata', '**/*.md'],
    skips_local_docker = True,
    disable_push = True,
)

# The overlay, in two parts.
overlay = decode_yaml_stream(kustomize('manifests/overlays/demo'))
watch_file('manifests')
watch_file('workflows')
once = ['ConfigMap', 'StatefulSet', 'ValidatorNetwork']
applied = [o for o in overlay if o['kind'] not in once + ['Namespace']]

# Created once: the CRDs, the chain and the ValidatorNetwork. `create` fails for existing objects, which
# leaves them unchanged.
local_resource(
    'definitions',
    cmd = 'kubectl apply --server-side --force-conflicts -k manifests/crds && ' +
          'kubectl wait --for=condition=Established --timeout=60s ' +
          'crd/validatornetworks.rollcall.dev crd/deploymentlocks.rollcall.dev',
    deps = ['manifests/crds'],
    labels = ['chain'],
)
local_resource(
    'chain',
    cmd = '''
set -eu
mkdir -p bin out
%(go)s -o bin/rollcall-node ./cmd/rollcall-node
install -m 0755 "$(go run ./test/localnet/cmd/demo-chain-binary)" bin/demo-chain
images/demo-chain/image.sh bin --tag local.test/rollcall-demo-chain:dev --output out/demo-chain.tar
%(load)s out/demo-chain.tar
kubectl apply --server-side -f manifests/overlays/demo/namespace.yaml
printf '%%s' "$ONCE" | kubectl create -f - || true
kubectl -n %(ns)s get statefulset/validator validatornetwork/demo
''' % {'go': GO, 'load': LOAD, 'ns': NAMESPACE},
    env = {'ONCE': str(encode_yaml_stream([o for o in overlay if o['kind'] in once]))},
    deps = ['manifests/components/demo'],
    resource_deps = ['definitions'],
    labels = ['chain'],
)

# Rollcall itself: every object of the overlay that holds no chain state.
k8s_kind(
    'WorkflowTemplate',
    api_version = 'argoproj.io/v1alpha1',
    image_json_path = '{.spec.templates[*].containerSet.containers[*].image}',
    pod_readiness = 'ignore',
)
k8s_yaml(encode_yaml_stream(applied))
workload_to_resource_function(lambda id: id.kind.lower() + '-' + id.name)
for kind in ['cronjob', 'workflowtemplate']:
    for flow in ['scale-up', 'scale-down']:
        k8s_resource(kind + '-' + flow, resource_deps = ['chain'], pod_readiness = 'ignore', labels = ['rollcall'])
genesis = ['job-' + o['metadata']['name'] for o in applied if o['kind'] == 'Job'][0]
k8s_resource(genesis, resource_deps = ['chain'], labels = ['chain'])
for name in ['cronjob-verify', 'cronjob-reconcile']:
    k8s_resource(name, resource_deps = ['chain'], pod_readiness = 'ignore', labels = ['rollcall'])
k8s_resource('deployment-rollcall-watch', resource_deps = ['chain'], labels = ['rollcall'])

# Forwards the chain's RPC and REST ports to localhost: curl localhost:26657/status
local_resource(
    'rpc',
    serve_cmd = 'kubectl -n %s rollout status statefulset/validator --timeout=5m && ' % NAMESPACE +
                'kubectl -n %s port-forward service/validator-rpc 26657 1317' % NAMESPACE,
    readiness_probe = probe(http_get = http_get_action(port = 26657, path = '/health'), period_secs = 5),
    links = [link('http://localhost:26657/validators', 'validators'), link('http://localhost:1317/cosmos/staking/v1beta1/validators', 'stakes')],
    resource_deps = [genesis],
    labels = ['chain'],
)

# Buttons. An input is passed to the shell as an environment variable and to argo as one argument, so it is
# never executed.
for flow, number in [('scale-up', '5'), ('scale-down', '4')]:
    cmd_button(
        flow,
        resource = 'workflowtemplate-' + flow,
        argv = ['sh', '-c', 'argo submit -n %s --wait workflows/%s.yaml -p validators="$VALIDATORS" ' % (NAMESPACE, flow) +
                            '-p dryRun="$DRY_RUN" -p user="${USER:-tilt}" -p reason="tilt button"'],
        inputs = [text_input('VALIDATORS', label = 'validators', default = number),
                  choice_input('DRY_RUN', label = 'dry run', choices = ['false', 'true'])],
        icon_name = 'unfold_more' if flow == 'scale-up' else 'unfold_less',
        text = flow,
    )
cmd_button(
    'verify',
    resource = 'cronjob-verify',
    argv = ['sh', '-c', 'kubectl -n %s delete job tilt-verify --ignore-not-found && ' % NAMESPACE +
                        'kubectl -n %s create job tilt-verify --from=cronjob/verify && ' % NAMESPACE +
                        'kubectl -n %s wait --for=condition=Complete --timeout=4m job/tilt-verify; ' % NAMESPACE +
                        'kubectl -n %s logs job/tilt-verify' % NAMESPACE],
    icon_name = 'how_to_reg',
    text = 'verify',
)
