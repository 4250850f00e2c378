package keyfile

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ashlar/ashlar/protocol"
)

const id = "ASHKAEBAGBAFAYDQQCIK"

func inUTF16(order binary.AppendByteOrder, text string) (content []byte) {
	for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
		content = order.AppendUint16(content, unit)
	}
	return content
}

// TestForms: every form of a file has the same key, however an editor saves it.
func TestForms(t *testing.T) {
	want := Key{id, "s3/cr+et="}
	for _, form := range []string{
		"aws_access_key_id = <id>\naws_secret_access_key = <secret>\n",
		"[default]\nregion = here\n\taws_secret_access_key=<secret>  \n  aws_access_key_id=<id>\n\n[other]\nregion = there",
		"# aws_access_key_id = old\n; aws_secret_access_key = old\naws_access_key_id = <id> # mine\naws_secret_access_key = <secret>\t; it's new",
		"aws_access_key_id = \"<id>\" # \"mine\"\naws_secret_access_key = '<secret>'# new\n",
		"aws_access_key_id\u00a0=\u00a0“<id>”\naws_secret_access_key = ‘<secret>’\u00a0\n",
		"OTHER=\"not closed\nPATH=${PATH}:/bin\nAWS_ACCESS_KEY_ID=<id>\nAWS_SECRET_ACCESS_KEY=\"<secret>\"\n",
		"#!/bin/sh\nexport AWS_ACCESS_KEY_ID='<id>';\nexport AWS_SECRET_ACCESS_KEY=<secret>;\n",
		"  export AWS_ENDPOINT_URL=http://127.0.0.1:7480 AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=<id> AWS_SECRET_ACCESS_KEY=<secret>\n  aws s3 ls s3://docs\n",
		"export AWS_ACCESS_KEY_ID=\"<id>\"; export AWS_SECRET_ACCESS_KEY=\"<secret>\" # AWS_ACCESS_KEY_ID=old\n",
		"set AWS_ACCESS_KEY_ID=<id>\nSET AWS_SECRET_ACCESS_KEY=<secret>\n",
		"$Env:AWS_ACCESS_KEY_ID = \"<id>\"\n$env:AWS_SECRET_ACCESS_KEY=\"<secret>\"\n",
		"environment:\n  AWS_ACCESS_KEY_ID: <id>\n  AWS_SECRET_ACCESS_KEY: \"<secret>\"\n",
		"environment:\n  - AWS_ACCESS_KEY_ID=<id>\n  - AWS_SECRET_ACCESS_KEY=<secret>\n",
		"[a]\naws_access_key_id = <id>\naws_secret_access_key = <secret>\n[b]\naws_access_key_id = <id>\naws_secret_access_key = <secret>\n",
		"<id>:<secret>\n",
		"# for backups\n<id>:<secret> # new\n",
	} {
		text := strings.NewReplacer("<id>", want.ID, "<secret>", want.Secret).Replace(form)
		windows := strings.ReplaceAll(text, "\n", "\r\n")
		for _, content := range [][]byte{
			[]byte(text), []byte("\uFEFF" + windows), []byte(strings.ReplaceAll(text, "\n", "\r")),
			inUTF16(binary.LittleEndian, windows), inUTF16(binary.BigEndian, text),
		} {
			if got, err := Parse(content); got != want || err != nil {
				t.Errorf("%q: %q, %v", content, got, err)
			}
		}
	}
}

// TestSecrets: a secret keeps the characters that mean something elsewhere.
func TestSecrets(t *testing.T) {
	for line, want := range map[string]string{
		`aws_secret_access_key = a long random text`:  `a long random text`,
		`aws_secret_access_key = a#b;c'd"e\f${g} H=;`: `a#b;c'd"e\f${g} H=;`,
		`aws_secret_access_key = " a # b "`:           ` a # b `,
		`AWS_SECRET_ACCESS_KEY='${a}\b"'`:             `${a}\b"`,
		`AWS_SECRET_ACCESS_KEY=#a$b`:                  `#a$b`,
		`AWS_SECRET_ACCESS_KEY = ABC== # Base64`:      `ABC==`,
	} {
		if got, err := Parse([]byte("aws_access_key_id = name\n" + line)); got.Secret != want || err != nil {
			t.Errorf("%s: %q, %v", line, got.Secret, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	const first = "aws_access_key_id = name\n"
	path := filepath.Join(t.TempDir(), "key")
	for text, want := range map[string]string{
		"":                                       "needs a line",
		first:                                    "needs a line",
		first + "aws_secret_access_key = # hush": "needs a line",
		first + "aws_secret_access_key = \"hush": "line 2: the quote",
		first + "aws_secret_access_key = 'hush' more":                     "line 2: text follows",
		first + `AWS_SECRET_ACCESS_KEY="hush\n"`:                          "line 2: programs read a backslash",
		first + "AWS_SECRET_ACCESS_KEY=${hush}":                           "line 2: the value names a variable",
		first + `export AWS_SECRET_ACCESS_KEY="$(cat hush)"`:              "line 2: the value names a variable",
		first + "aws_secret_access_key = hush\u200b":                      "line 2: aws_secret_access_key has an invisible",
		first + "aws_secret_access_key = hush\naws_access_key_id = other": "line 3: the file has several keys: line 1",
		first + "aws_secret_access_key = hush\naws_secret_access_key = b": "line 3: the file has several keys: line 2",
		first + "[other]\naws_secret_access_key = hush":                   "different sections",
		strings.Repeat("\n", maxSize+1):                                   "at most",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Read(path)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.80q: %v; want %s", text, err, want)
		}
	}
}

// TestOtherStores: the files of MinIO, rclone and s3cmd. The names of AWS win.
func TestOtherStores(t *testing.T) {
	want := Key{"app.user", "pass/word"}
	for _, text := range []string{
		"app.user:pass/word\r\n",
		"MINIO_ROOT_USER=app.user\nMINIO_ROOT_PASSWORD='pass/word'\nMINIO_VOLUMES=/data\n",
		"[remote]\ntype = s3\naccess_key_id = app.user\nsecret_access_key = pass/word\n",
		"[default]\naccess_key = app.user\nsecret_key = pass/word\n",
		"MINIO_ROOT_USER=root\nMINIO_ROOT_PASSWORD=${HUSH}\nAWS_ACCESS_KEY_ID=app.user\nAWS_SECRET_ACCESS_KEY=pass/word\n",
	} {
		if got, err := Parse([]byte(text)); err != nil || got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"user: password", "a:b\nc:d", "URL=http://host", "http://host", "AWS_ACCESS_KEY_ID=a\nMINIO_ROOT_USER=b\nMINIO_ROOT_PASSWORD=c"} {
		if got, err := Parse([]byte(text)); err == nil {
			t.Errorf("%q is taken as %v", text, got)
		}
	}
	for _, key := range []Key{{id, "ashlar_ABC"}, {"#a:b=c", "ashlar_ABC"}, {"ASHLARABC", "ABC"}} {
		if got, err := Parse([]byte(key.Format())); err != nil || got != key {
			t.Errorf("%q: %v, %v", key.Format(), got, err)
		}
	}
}
