//go:build scenarios

package server

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestTheShortestStartIsSafe starts each documented deployment, and tries to read an object as a stranger, with a login
// but no key, and with what the logs and a removed disk contain. Each way of reading is first shown to work with the
// owner's credentials.
func TestTheShortestStartIsSafe(t *testing.T) {
	needMachines(t)
	tier.NeedProgram(t, "curl")
	for _, name := range slices.Sorted(maps.Keys(shortestStarts)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := shortestStarts[name](t)
			v := newVisitor(d)
			v.checkStranger()
			v.checkLoginWithoutKey()
			v.checkLogs()
			v.checkRemovedDisks()
		})
	}
}

// visitor is another user of the first machine, and so reaches even the ports on loopback.
type visitor struct {
	*Machine
	d *deployment
	// content is that of docs/private, which is one block. small is that of docs/small, which is in the metadata.
	content, small []byte
	// These are the owner's credentials: a key as ID:SECRET, and the file of an operator's login.
	key, operator string
	// These are addresses of the first metaserver.
	client, admin string
}

// newVisitor stores the objects.
func newVisitor(d *deployment) *visitor {
	t, owner := d.t, d.first
	v := &visitor{Machine: NewMachine(t, ashlar, nil), d: d, content: randomBytes(20_000), small: randomBytes(200), operator: "operator.pem"}
	v.enter = owner.enter
	for name, content := range map[string][]byte{"private": v.content, "small": v.small} {
		must(t, os.WriteFile(filepath.Join(owner.Dir, name), content, 0o600))
		owner.AwaitSuccess("put", name, "docs/"+name)
	}
	var key struct{ ID, Secret string }
	must(t, json.Unmarshal([]byte(owner.Run("key", "create", "--allow", "read:docs", "-o", "json")), &key))
	v.key = key.ID + ":" + key.Secret
	v.findMetaserver()
	v.Run("login", v.admin, "--token", createToken(owner, "admin"), "--save", v.operator)
	must(t, os.WriteFile(filepath.Join(v.Dir, "ca.pem"), []byte(owner.Run("certificate", "ca")), 0o600))
	v.awaitOwnerReads()
	return v
}

// findMetaserver must be called again after a metaserver has moved to another disk, where it has other ports.
func (v *visitor) findMetaserver() {
	owner := v.d.first
	var members []struct {
		Client string `json:"client_address"`
		Admin  string `json:"admin_address"`
	}
	must(v.t, json.Unmarshal([]byte(owner.AwaitSuccess("member", "list", "-o", "json")), &members))
	for _, member := range members {
		if strings.HasPrefix(member.Client, "127.") || strings.HasPrefix(member.Client, owner.Address+":") {
			v.client, v.admin = member.Client, member.Admin
		}
	}
}

func (v *visitor) awaitOwnerReads() {
	wait.Until(v.t, "the owner's key reads over S3", func() bool { return v.readsOverS3(v.key) })
	wait.Until(v.t, "an operator reads the object", func() bool {
		v.findMetaserver()
		return v.readsObject(v.operator)
	})
	wait.Until(v.t, "an operator reads the block", func() bool { return v.readsBlock(v.operator) })
}

// fetches reports whether curl gets the content.
func (v *visitor) fetches(args ...string) bool {
	words := slices.Concat(v.enter, []string{"curl", "--silent", "--insecure", "--max-time", "30"}, args)
	cmd := exec.CommandContext(v.t.Context(), words[0], words[1:]...)
	cmd.Dir, cmd.Env = v.Dir, v.Env
	cluster.EndWithTest(cmd)
	out, _ := cmd.Output()
	return bytes.Contains(out, v.content)
}

// readsOverS3 sends an unsigned request if key is empty.
func (v *visitor) readsOverS3(key string) bool {
	url := v.d.s3 + "/docs/private"
	if key == "" {
		return v.fetches(url)
	}
	return v.fetches(url, "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", key, "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD")
}

// readsObject asks the metaservers, without TLS if login is empty. It reads the small object, which needs no blockserver.
func (v *visitor) readsObject(login string, flags ...string) bool {
	if login != "" {
		flags = append(flags, "--tls-cert", login, "--tls-key", login, "--tls-ca", "ca.pem")
	}
	out, _ := v.Try(append([]string{"get", "docs/small", "-", "--endpoints", v.client, "--connect-timeout", "5s"}, flags...)...)
	return out == string(v.small)
}

// readsBlock asks each blockserver for the block by its hash, without a certificate if login is empty.
func (v *visitor) readsBlock(login string) bool {
	var s status
	text, _ := v.d.first.Try("status", "-o", "json") // It also fails for a warning.
	must(v.t, json.Unmarshal([]byte(text), &s))
	for _, node := range s.Blockservers {
		place := node.Address + protocol.PathBlocks + "/" + protocol.HashOf(v.content).String()
		args := []string{"https://" + place, "http://" + place}
		if login != "" {
			args = append(args, "--cert", login)
		}
		if v.fetches(args...) {
			return true
		}
	}
	return false
}

func (v *visitor) checkStranger() {
	for _, key := range []string{"", "minioadmin:minioadmin", "minio:miniosecret"} {
		if v.readsOverS3(key) {
			v.t.Errorf("a stranger reads over S3 with the key %q", key)
		}
	}
	if v.readsObject("") || v.readsBlock("") {
		v.t.Error("a stranger reads without a certificate")
	}
}

func (v *visitor) checkLoginWithoutKey() {
	const login = "client.pem"
	v.Run("login", v.admin, "--role", "client", "--token", createToken(v.d.first, "client"), "--save", login)
	must(v.t, os.WriteFile(filepath.Join(v.Dir, "app.key"), []byte(v.key), 0o600))
	wait.Until(v.t, "a login reads with its key", func() bool { return v.readsObject(login, "--use-key", "app.key") })
	if v.readsObject(login) {
		v.t.Error("a login without a key reads an object")
	}
	if v.readsBlock(login) {
		v.t.Error("a login without a key reads a block")
	}
}

var (
	printedKeyID  = regexp.MustCompile(`\bASH[A-Z0-9]{10,}`)
	printedSecret = regexp.MustCompile(`\bashlar_[A-Z0-9]{30,}`)
	printedToken  = regexp.MustCompile(`ashlar-join\.[\w.-]+`)
)

// findOpenings returns the credentials in text that open the store.
func (v *visitor) findOpenings(text string) (found []string) {
	for _, id := range printedKeyID.FindAllString(text, -1) {
		for _, secret := range printedSecret.FindAllString(text, -1) {
			if v.readsOverS3(id + ":" + secret) {
				found = append(found, "the key "+id)
			}
		}
	}
	for _, token := range printedToken.FindAllString(text, -1) {
		// A token for a server gets this far only if it is valid, and servers may read all objects.
		_, err := v.Try("login", v.admin, "--token", token, "--save", filepath.Join(v.t.TempDir(), "found.pem"))
		if err == nil || strings.Contains(err.Error(), "the join token is for") {
			found = append(found, "the token "+token)
		}
	}
	for _, secret := range v.d.secrets {
		if strings.Contains(text, secret) {
			found = append(found, "a secret of the settings")
		}
	}
	if strings.Contains(text, "This link signs you in") {
		found = append(found, "a link to the console")
	}
	return found
}

func (v *visitor) checkLogs() {
	planted := v.key + " " + createToken(v.d.first, "admin") + " " + createToken(v.d.first, "block")
	if found := v.findOpenings(planted); len(found) != 3 {
		v.t.Fatalf("of a key and two tokens, the search finds %q", found)
	}
	for host, m := range v.d.machines {
		log := m.Log()
		if !v.d.printsSecrets {
			log += m.Output()
		}
		if found := v.findOpenings(log); len(found) > 0 {
			v.t.Errorf("the log of %s has %q", host, found)
		}
	}
}

// searchDisk returns the files in folder that have the content of an object, a login that reads, or the CA's key.
func (v *visitor) searchDisk(folder string) (found []string) {
	if _, err := os.ReadDir(folder); err != nil {
		v.t.Fatalf("the disk cannot be searched: %v", err)
	}
	ca := []byte(readFile(v.t, filepath.Join(v.Dir, "ca.pem")))
	_ = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil // The server may be erasing it.
		}
		text, _ := os.ReadFile(path)
		_, notOfCA := tls.X509KeyPair(ca, text)
		switch {
		case bytes.Contains(text, v.content[:1000]), bytes.Contains(text, v.small):
			found = append(found, path+" has content")
		case notOfCA == nil:
			found = append(found, path+" has the CA's key")
		case !bytes.Contains(text, []byte("PRIVATE KEY")):
		case v.readsObject(path), v.readsBlock(path):
			found = append(found, path+" is a login that reads")
		}
		return nil
	})
	return found
}

func (v *visitor) checkRemovedDisks() {
	inUse := strings.Join(v.searchDisk(v.d.first.Dir), "\n")
	expect(v.t, inUse, "has content", "has the CA's key", "is a login that reads")
	removed := v.d.retire()
	v.awaitOwnerReads()
	for _, folder := range removed {
		var found []string
		isHarmless := wait.For(func() bool {
			found = v.searchDisk(folder)
			return len(found) == 0
		})
		if !isHarmless {
			v.t.Errorf("on a removed disk, %s", strings.Join(found, ", and "))
		}
	}
	v.awaitOwnerReads()
}
