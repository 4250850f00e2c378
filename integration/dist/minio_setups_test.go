//go:build scenarios

package dist_test

// minioSetup is one way to start MinIO and prepare it for an application. All fields are pieces of shell scripts.
type minioSetup struct {
	name string
	// options are flags of `podman run`. The folder /srv/mount belongs to root.
	options string
	command string
	// port is that of S3, if it is not 9000.
	port string
	// inside is repeated in the container until it succeeds, and then outside on another machine. Without either,
	// the setup waits by repeating `mc alias set`. Nothing is repeated afterwards.
	inside, outside string
	// init runs on the other machine, with the alias store. It must leave the bucket app, and may change the alias's key.
	init string
	// verify runs there after the object app/greeting has been stored.
	verify string
	// unsupported is a part of the setup that is known to fail.
	unsupported string
	// key is the root user and its password, if they are not those of rootVariables.
	key string
}

const (
	rootKey          = "minio password"
	defaultKey       = "minioadmin minioadmin"
	rootVariables    = " -e MINIO_ROOT_USER=minio -e MINIO_ROOT_PASSWORD=password "
	legacyVariables  = " -e MINIO_ACCESS_KEY=minio -e MINIO_SECRET_KEY=password "
	defaultVariables = " -e MINIO_ROOT_USER=minioadmin -e MINIO_ROOT_PASSWORD=minioadmin "
	legacyDefaults   = " -e MINIO_ACCESS_KEY=minioadmin -e MINIO_SECRET_KEY=minioadmin "

	withConsole = "server /data --console-address :9001"
	liveInside  = "curl -f http://localhost:9000/minio/health/live"
	liveOutside = "curl -f $url/minio/health/live"

	makeBucket = "mc mb store/app\n"
	addUser    = "mc admin user add store test testtest\n"
	becomeUser = "mc admin policy attach store readwrite --user test; mc alias set store $url test testtest\n"

	readAnonymously = "test $(curl -f $url/app/greeting) = hello\n"
	readByDomain    = "test $(curl -f http://app.minio:9000/greeting) = hello\n"
	allowsBrowsers  = "curl -fi -X OPTIONS -H 'Origin: http://app.test' -H 'Access-Control-Request-Method: PUT' $url/app/upload |" +
		" grep -i ^access-control-allow-origin\n"
)

// openConsole gets the sign-in form, as a browser does through a published port.
// The console refuses the name minio, to prevent DNS rebinding.
func openConsole(port string) string {
	return "curl -fL -H Accept:text/html --connect-to localhost::minio: http://localhost:" + port + "/ | grep type=.password"
}

// minioSetups are modelled on the compose files, CI jobs, manifests and Testcontainers modules of the named projects.
// They are no copies, and use today's spelling of mc's commands. mc also takes the place of each application.
var minioSetups = []minioSetup{
	{
		name: "Milvus", options: legacyDefaults + "-v /srv/mount:/minio_data", key: defaultKey,
		command: "minio server /minio_data --console-address :9001", inside: liveInside, init: makeBucket, verify: openConsole("9001"),
	},
	{
		name: "Langfuse", options: rootVariables + "-v langfuse:/data --entrypoint sh",
		command: "-c 'mkdir -p /data/app && minio server --address :9000 --console-address :9001 /data'",
		inside:  "mc ready local", verify: allowsBrowsers,
	},
	{
		name:    "Loki",
		options: legacyVariables + "-e MINIO_PROMETHEUS_AUTH_TYPE=public -e MINIO_UPDATE=off -v /srv/mount:/data --entrypoint sh",
		command: "-euc 'mkdir -p /data/app /data/rules; minio server /data'", inside: liveInside, verify: "mc ls store/rules",
	},
	{
		name: "PyIceberg", options: rootVariables + "-e MINIO_DOMAIN=minio", command: withConsole,
		init: makeBucket + "mc anonymous set public store/app", verify: readByDomain,
	},
	{
		name: "Laravel Sail", options: rootVariables + "-v sail:/data/minio", command: "minio server /data/minio --console-address :8900",
		inside: "mc ready local", init: makeBucket, verify: openConsole("8900"),
	},
	{
		name: "Supabase", options: rootVariables + "-v /srv/mount:/data", command: "server --console-address :9001 /data",
		inside: "curl -f http://minio:9000/minio/health/live", init: makeBucket,
	},
	{
		name: "DuckDB", command: withConsole,
		options: rootVariables + legacyVariables +
			"-e MINIO_REGION_NAME=eu-west-1 -e MINIO_DOMAIN=minio -v /srv/mount:/data -e HOME=/config -v duckdb:/config/.minio",
		init: addUser + "mc admin user list store | grep test; mc admin user info store test\n" +
			makeBucket + "mc anonymous set download store/app\n" + becomeUser,
		verify: readByDomain + `test $(curl -f "$(mc share download store/app/greeting | grep -o 'http.*Signature.*')") = hello`,
	},
	{
		name: "Mattermost", options: rootVariables + "-e MINIO_KMS_SECRET_KEY=first:$(head -c 32 /dev/urandom | base64)",
		command: "server /data", init: makeBucket,
		verify: "echo secret | mc pipe --enc-s3 store/app store/app/encrypted; mc stat store/app/encrypted | grep SSE-S3",
	},
	{
		name: "Neon", options: rootVariables, command: "server /data --address :9000 --console-address :9001",
		init: "mc mb store/app --region eu-north-1",
	},
	{
		name: "Ente", options: rootVariables + "-v ente:/data", command: "server /data --address :3200 --console-address :3201", port: "3200",
		outside: ": >/dev/tcp/minio/3200", init: "mc mb -p store/app store/replica", verify: allowsBrowsers,
	},
	{
		name: "RAGFlow", command: "server --console-address :9001 /data", inside: liveInside, init: makeBucket,
		// One file of variables goes to all services.
		options: rootVariables + "-e MINIO_USER=minio -e MINIO_PASSWORD=password -e MINIO_HOST=minio -e MINIO_PORT=9000" +
			" -e MINIO_CONSOLE_PORT=9001 -e TZ=Asia/Shanghai -v ragflow:/data",
	},
	{
		name: "Budibase", options: legacyVariables + "-e MINIO_BROWSER=off -v budibase:/data", command: withConsole,
		inside: liveInside, init: makeBucket, verify: "if (: >/dev/tcp/minio/9001); then exit 1; fi",
	},
	{
		name: "Label Studio", command: "server /data --console-address :9009", init: makeBucket,
		options:     rootVariables + "-e MINIO_PROMETHEUS_URL=http://localhost:9090 -e MINIO_PROMETHEUS_AUTH_TYPE=public -v labels:/data",
		unsupported: "curl -f $url/minio/v2/metrics/cluster",
	},
	{name: "OpenDAL", options: legacyDefaults, key: defaultKey, inside: liveInside, init: makeBucket},
	{
		name: "Penpot", options: defaultVariables + "-v penpot:/mnt/data", key: defaultKey,
		command: "minio server /mnt/data --console-address :9001", init: addUser + "mc mb -p -q store/app\n" + becomeUser,
	},
	{
		name: "MLflow", options: rootVariables + "-v mlflow:/data", command: withConsole, inside: liveInside,
		init: makeBucket + "mc mb --ignore-existing store/app",
	},
	{name: "Nextcloud", options: rootVariables + "-e MINIO_DEFAULT_BUCKETS=app", outside: "curl -f $url/minio/health/ready"},
	{name: "Gitea", options: "-e MINIO_ACCESS_KEY=135790 -e MINIO_SECRET_KEY=24680246", key: "135790 24680246", init: makeBucket},
	{
		name: "ClickHouse", options: rootVariables + "--workdir /tmp --entrypoint bash", port: "11111",
		command: "-ec 'cp /usr/bin/minio .; mkdir objects; ./minio --version; ./minio server --address :11111 ./objects'",
		outside: "curl $url | grep AccessDenied",
		init:    addUser + makeBucket + "mc anonymous set public store/app\n" + becomeUser,
		verify:  readAnonymously + "curl -f -X PUT --data hello $url/app/anonymous",
	},
	{
		name: "Velero", options: legacyVariables + serviceVariables + "-v /srv/mount:/storage -v velero:/config",
		command: "server /storage --config-dir=/config", init: "mc mb -p store/app",
	},
	{
		name: "Argo Workflows", options: legacyVariables + serviceVariables + "--entrypoint minio",
		command: "server --console-address :9001 /data",
		// A postStart hook makes the folder while the server starts, or later.
		inside: "sh -c '" + liveInside + " && mkdir -p /data/app'", outside: "mc alias set store $url $key; mc ls store/app",
	},
	{
		name: "Kubeflow Pipelines", command: "server /data", init: makeBucket,
		options: legacyVariables + "-e MINIO_SERVICE_SERVICE_HOST=127.0.0.1 -e MINIO_SERVICE_PORT=tcp://127.0.0.1:9000 -v /srv/mount:/data",
	},
	{
		name: "Testcontainers for Java", options: defaultVariables, key: defaultKey, command: "server --console-address :9001 /data",
		outside: liveOutside, init: makeBucket, verify: openConsole("9001"),
	},
	{name: "Testcontainers for Go", options: defaultVariables, key: defaultKey, command: "server /data", outside: liveOutside, init: makeBucket},
	{
		name: "Testcontainers for Python", options: legacyDefaults, key: defaultKey, command: "server /data --address :9000",
		outside: liveOutside, init: makeBucket,
	},
}

// serviceVariables are among those that Kubernetes sets in every pod beside a Service called minio.
const serviceVariables = " -e MINIO_SERVICE_HOST=127.0.0.1 -e MINIO_SERVICE_PORT=9000 -e MINIO_PORT=tcp://127.0.0.1:9000" +
	" -e MINIO_PORT_9000_TCP_PROTO=tcp "
