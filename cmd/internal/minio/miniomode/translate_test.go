//go:build scenarios

package miniomode

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
)

func keepNames(names ...string) ([]string, error) { return names, nil }

func TestTranslate(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	const inherited = "MINIO_ACCESS_KEY_FILE=access_key MINIO_SECRET_KEY_FILE=secret_key MINIO_ROOT_USER_FILE=access_key " +
		"MINIO_ROOT_PASSWORD_FILE=secret_key MINIO_KMS_SECRET_KEY_FILE=kms_master_key MINIO_CONFIG_ENV_FILE=config.env "
	const ann = "MINIO_ROOT_USER=ann MINIO_ROOT_PASSWORD=password "
	for path, content := range map[string]string{
		"old/.minio.sys/format.json": "", "tls/.minio/certs/public.crt": "", "half/.minio/certs/private.key": "",
		"password": "from-a-file\n", "env": "# comment\nexport MINIO_REGION=\"north\"\n",
		"swarm/run/secrets/access_key": "swarm\n", "swarm/run/secrets/secret_key": "from-a-secret\n",
		"swarm/run/secrets/kms_master_key": "name:" + strings.Repeat("A", 43) + "=\n",
		"blank/run/secrets/kms_master_key": "", "one/run/secrets/secret_key": "from-a-secret",
		"commented":                "MINIO_ROOT_USER=ann # who\nMINIO_ROOT_PASSWORD='pass #word' # it's long\nMINIO_BROWSER=off\t# no\nMINIO_REGION= # none\n",
		"unquoted":                 "MINIO_ROOT_USER=ann\nMINIO_ROOT_PASSWORD=pass #word\nMINIO_REGION=a#b\n",
		"copied/files/a/b/xl.meta": "", "plain/files/a": "", "above/minio/.minio.sys/format.json": "", "freed/_minio-settings-1/pool.bin/xl.meta": "",
		"mounted/config.env": strings.ReplaceAll(ann, " ", "\n"), "empty/config.env": "# comment\nMINIO_ROOT_PASSWORD=\n",
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		root, folders, environ, want, never string
		isRefused                           bool
	}{
		{folders: "data", want: "allow-http:true allow-public:true cors-origins:* minio-access:true s3-listen::9000"},
		{folders: "data", want: "well-known"},
		{folders: "data", want: "moves:false"},
		{folders: "data old", environ: ann, want: "moves:true"},
		{isRefused: true, folders: "data old", want: "set MINIO_ROOT_USER=minioadmin and MINIO_ROOT_PASSWORD=minioadmin"},
		{isRefused: true, folders: "old", environ: "MINIO_CONFIG_ENV_FILE=env", want: "MINIO_ROOT_PASSWORD is not set"},
		{isRefused: true, environ: "MINIO_DATA_DIR=old", want: "set MINIO_ROOT_USER=minio and MINIO_ROOT_PASSWORD=miniosecret"},
		{folders: "old", environ: "MINIO_ROOT_USER=minioadmin MINIO_ROOT_PASSWORD=minioadmin", want: "well-known"},
		{folders: "data", environ: "MINIO_ACCESS_KEY=old MINIO_SECRET_KEY=password", want: "{old password", never: "well-known"},
		{folders: "data", environ: "MINIO_ROOT_USER=ann MINIO_ROOT_PASSWORD_FILE=password", want: "{ann from-a-file"},
		{folders: "data", environ: "MINIO_REGION=south MINIO_CONFIG_ENV_FILE=env", want: "region:north"},
		{folders: "data", environ: "MINIO_ADDRESS=:9100", want: "base-port:22200"},
		{folders: "data", environ: "MINIO_BROWSER=off", want: "no-console:true"},
		{folders: "data", environ: "HOME=tls", want: "https-cert:", never: "allow-http"},
		{folders: "data", environ: "HOME=half", want: "https-cert:", never: "allow-http"},
		{folders: "data", environ: "MINIO_NOVELTY=hush", want: "MINIO_NOVELTY", never: "hush"},
		{folders: "data", environ: "MINIO_KMS_AUTO_ENCRYPTION=off", want: "MINIO_KMS_AUTO_ENCRYPTION"},
		{folders: "data", environ: "MINIO_CONFIG_ENV_FILE=commented", want: "no-console:true s3-listen::9000] {ann pass #word false} []"},
		{folders: "data", environ: "MINIO_CONFIG_ENV_FILE=unquoted", want: "region:a#b s3-listen::9000] {ann pass #word false} [MINIO_CONFIG_ENV_FILE: the #"},
		{folders: "data", environ: ann + "MINIO_NOTIFY_WEBHOOK_ENABLE_a=on MINIO_NOTIFY_WEBHOOK_ENDPOINT_a=http://localhost", never: "NOTIFY"},
		{folders: "data", environ: "MINIO_NOTIFY_WEBHOOK_ENDPOINT=http://localhost/hush", want: "ENABLE=on", never: "hush"},
		{folders: "plain freed", want: "moves:false"},
		{folders: "copied old", environ: ann, want: "moves:true"},
		{isRefused: true, folders: "data copied", want: "but not the hidden folder .minio.sys"},
		{isRefused: true, folders: "data plain", environ: "MINIO_DEFAULT_BUCKETS=logs,files:public", want: "copy the hidden folder .minio.sys"},
		{folders: "plain", environ: "MINIO_DEFAULT_BUCKETS=logs", want: "moves:false"},
		{folders: "plain old", environ: ann + "MINIO_DEFAULT_BUCKETS=files", want: "moves:true"},
		{isRefused: true, folders: "above", want: "MinIO's data is in " + filepath.Join("above", "minio")},
		{folders: "a b c d e f g h", environ: "MINIO_STORAGE_CLASS_STANDARD=EC:4", never: "MINIO_STORAGE_CLASS_STANDARD"},
		{environ: "MINIO_DATA_DIR=data", want: "{minio miniosecret"},
		{environ: "MINIO_DATA_DIR=data MINIO_API_PORT_NUMBER=9100", want: "console-listen::9001 cors-origins:* minio-access:true s3-listen::9100"},

		{root: "swarm", folders: "data", want: "{swarm from-a-secret false} [] encrypts:true"},
		{root: "swarm", folders: "data", environ: inherited + ann, want: "{swarm from-a-secret", never: "encrypts:false"},
		{root: "swarm", folders: "data", environ: "MINIO_KMS_SECRET_KEY_FILE=", want: "encrypts:false"},
		{root: "swarm", folders: "data", environ: ann + "MINIO_ROOT_USER_FILE= MINIO_ROOT_PASSWORD_FILE=", want: "{ann password"},
		{root: "mounted", folders: "data", want: "{ann password"},
		{root: "empty", folders: "data", environ: ann, want: "{ann password"},
		{folders: "data", environ: inherited + ann, want: "{ann password false} [these presets"},
		{folders: "data", environ: "MINIO_CONFIG_ENV_FILE=env", want: "env sets no MINIO_ROOT_PASSWORD"},
		{folders: "data", environ: ann + "MINIO_ACCESS_KEY= MINIO_SECRET_KEY=", want: "{ann password"},
		{isRefused: true, folders: "old", environ: "MINIO_ROOT_USER= MINIO_ROOT_PASSWORD=", want: "MINIO_ROOT_PASSWORD is set but empty"},
		{isRefused: true, folders: "data", environ: "MINIO_CONFIG_ENV_FILE=env MINIO_SECRET_KEY=", want: "MINIO_SECRET_KEY is set but empty"},
		{isRefused: true, folders: "data", environ: "MINIO_ROOT_USER=", want: "MINIO_ROOT_USER is set but empty"},
		{isRefused: true, environ: "MINIO_DATA_DIR=data MINIO_ROOT_USER=ann MINIO_ROOT_PASSWORD=", want: "set but empty"},
		{isRefused: true, root: "empty", folders: "data", want: "config.env is empty"},
		{isRefused: true, root: "blank", folders: "data", want: "kms_master_key"},
		{isRefused: true, root: "one", folders: "data", want: "access_key"},
		{isRefused: true, folders: "data", environ: "MINIO_CONFIG_ENV_FILE=missing.env", want: "missing.env"},
		{isRefused: true, folders: "data", environ: "MINIO_KMS_SECRET_KEY_FILE=misspelled", want: "misspelled"},

		{isRefused: true, folders: "http://a:9000/old http://b:9000/old", want: "ashlar import http://"},
		{isRefused: true, folders: "http://a:9000/d http://b:9000/d", want: "ashlar server /d --listen THIS_HOST --peers a,b "},
		{isRefused: true, environ: "MINIO_DISTRIBUTED_MODE_ENABLED=yes MINIO_DISTRIBUTED_NODES=a,b", want: "--peers a,b "},
		{isRefused: true, folders: "data", environ: "MINIO_ROOT_USER=ann", want: "set both"},
		{isRefused: true, folders: "data", environ: "MINIO_ROOT_PASSWORD_FILE=/missing", want: "MINIO_ROOT_PASSWORD_FILE"},
		{isRefused: true, folders: "data", environ: "MINIO_KMS_SECRET_KEY=name:hush", want: "NAME:KEY", never: "hush"},
		{isRefused: true, folders: "data", environ: "MINIO_KMS_AUTO_ENCRYPTION=on", want: "protection"},
		{isRefused: true, folders: "data", environ: "MINIO_AUDIT_WEBHOOK_ENABLE_ONE=on", want: "protection"},
		{isRefused: true, folders: "data", environ: "MINIO_POLICY_PLUGIN_URL=x", want: "protection"},
		{isRefused: true, folders: "a b", environ: "MINIO_STORAGE_CLASS_STANDARD=EC:2", want: "protection"},
		{isRefused: true, folders: "data", environ: "MINIO_API_ROOT_ACCESS=off", want: "root user"},
		{isRefused: true, folders: "data", environ: "MINIO_SCHEME=https MINIO_CERTS_DIR=none", want: "public.crt"},
		{isRefused: true, folders: "data", environ: "MINIO_BROWSER=of", want: "on or off"},
	} {
		line := CommandLine{Folders: strings.Fields(c.folders), Bitnami: c.folders == "", Expand: keepNames, root: filepath.Join(top, c.root)}
		s, err := Translate(line, strings.Fields("HOME=. "+c.environ))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.Flags, s.root, s.Warnings, " encrypts:", s.RootKey != nil, " moves:", s.NeedsCheck())
		}
		if (err != nil) != c.isRefused || !strings.Contains(got, c.want) || c.never != "" && strings.Contains(got, c.never) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestWebhookVariablesFromFiles(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	if err := os.WriteFile("token", []byte("hush\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	environ := []string{"HOME=."}
	plain := map[string]string{"MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_app": "hush"}
	for _, name := range []string{"app", "FILE"} {
		for key, value := range map[string]string{"ENABLE_": "on", "ENDPOINT_": "http://localhost"} {
			plain["MINIO_NOTIFY_WEBHOOK_"+key+name] = value
			environ = append(environ, "MINIO_NOTIFY_WEBHOOK_"+key+name+"="+value)
		}
	}
	line := CommandLine{Folders: []string{"data"}, Expand: keepNames, root: top}
	s, err := Translate(line, append(environ, "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_app_FILE=token"))
	if err != nil {
		t.Fatal(err)
	}
	want := minioimport.FindWebhooks(nil, plain)
	ofMove := minioimport.FindWebhooks(nil, s.move.Variables)
	if !slices.Equal(s.webhooks, want) || !slices.Equal(ofMove, want) || strings.Contains(fmt.Sprint(s.Warnings), "NOTIFY") {
		t.Errorf("got %v and %v, want %v; %q", s.webhooks, ofMove, want, s.Warnings)
	}
	if _, err := Translate(line, append(environ, "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_app_FILE=missing")); err == nil {
		t.Error("a missing file is ignored")
	}
}

func TestUnreadableBucketStartsNoEmptyStore(t *testing.T) {
	data := t.TempDir()
	for _, name := range []string{"lost+found", "photos"} {
		path := filepath.Join(data, name)
		if err := os.Mkdir(path, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := os.ReadDir(path); err == nil {
			t.Skip("this user can read every folder")
		}
		_, err := Translate(CommandLine{Folders: []string{data}, Expand: keepNames, root: data}, []string{"HOME=" + data})
		if isRefused := err != nil; isRefused != (name == "photos") || isRefused && !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
