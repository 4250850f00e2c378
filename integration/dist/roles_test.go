//go:build scenarios

package dist_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

const (
	deployPage = "operate/large-clusters"
	blocksPage = "operate/blocks"
	// commandsPerServer is what the page promises for each server's machine.
	commandsPerServer = 2
)

// roles has the role of host1 to host7, and users the user of each role's unit.
var (
	roles = []string{"metaserver", "metaserver", "metaserver", "blockserver", "blockserver", "blockserver", "s3"}
	users = map[string]string{"server": "ashlar", "metaserver": "ashlar-meta", "blockserver": "ashlar-block", "s3": "ashlar-s3"}
)

// TestSeparateRoles follows the page that deploys them, and then the page about blocks.
func TestSeparateRoles(t *testing.T) {
	ctx := begin(t)
	for _, program := range []string{"apt", "jq", "b3sum"} {
		tier.NeedProgram(t, program)
	}
	all := boot(ctx, t, len(roles)+1)
	servers, you := all[:len(roles)], all[len(roles)]
	r := &reader{t: t, machines: map[string]*machine{"you$": you}, words: map[string]string{}, typed: map[string]int{}}
	you.must("tar -xf /dist/ashlar_*_linux_*.tar.gz -C /usr/local/bin --strip-components 1 --wildcards --no-wildcards-match-slash '*/ashlar'")
	ways := readBlocks(t, deployPage, "Install")
	for i, m := range servers {
		prompt := fmt.Sprintf("host%d#", i+1)
		r.machines[prompt], r.words[fmt.Sprint("10.0.0.", i+1)] = m, m.address
		m.fetchRelease()
		r.enter(prompt, ways[i%len(ways)], "")
		m.mountDisks(roles[i])
	}

	maps.Copy(r.words, findTokens(r.follow(readBlocks(t, deployPage, "Start the first metaserver")...)))
	servers[0].expect("stat -c '%a %U' /etc/ashlar/recovery-*.key", "^600 root$")
	servers[0].expect("ashlar service metaserver --log-level debug 2>&1", "warning: .* waiting cannot help: .* no quorum")
	for _, heading := range []string{"Start the other metaservers", "Start the blockservers", "Start the gateway", "Log in"} {
		r.follow(readBlocks(t, deployPage, heading)...)
	}
	for i, m := range servers {
		if typed := r.typed[fmt.Sprintf("host%d#", i+1)]; typed != commandsPerServer {
			t.Errorf("host%d took %d commands", i+1, typed)
		}
		m.checkConfined("ashlar-"+roles[i], users[roles[i]])
		m.must("systemctl is-enabled ashlar-$1; ! grep -E '^[A-Z3_]+(BOOTSTRAP|TOKEN)=' /etc/ashlar/$1.env", roles[i])
	}
	useCluster(r)
	t.Logf("commands on each machine: %v", r.typed)

	for _, heading := range []string{"Find the blocks of an object", "Read a block with curl", "Write a block with curl", "Watch a delete wait for a node"} {
		r.follow(readBlocks(t, blocksPage, heading)...)
	}
	changeSettings(r)
	restartBesideOtherStops(r)

	for i, m := range servers {
		m.must("systemctl stop ashlar-" + roles[i])
	}
	for i, m := range servers {
		m.must("systemctl start --no-block ashlar-" + roles[i])
	}
	you.await(inSession(signedCurl + "/first/ca.pem | cmp ca.pem"))
}

// fetchRelease puts the package, the archive and a built clone into the home folder.
func (m *machine) fetchRelease() {
	m.t.Helper()
	check(m.t, os.CopyFS(filepath.Join("/proc", m.systemd, "root", "tmp/deploy/systemd"), os.DirFS(repository+"/deploy/systemd")))
	m.must(`cd; ln -s /dist/*.deb /dist/ashlar_*_linux_*.tar.gz .; mkdir bin
		tar -xf ashlar_*.tar.gz -C bin --strip-components 1 --wildcards --no-wildcards-match-slash '*/ashlar'`)
}

func (m *machine) mountDisks(role string) {
	m.t.Helper()
	disks := map[string][]string{"metaserver": {"/var/lib/ashlar-meta"}, "blockserver": {"/srv/ashlar/disk1", "/srv/ashlar/disk2"}}
	m.must(`for disk; do echo "none $disk tmpfs nofail,size=8g,mode=755" >>/etc/fstab; mkdir -p $disk; mount $disk; done`, disks[role]...)
}

// findTokens returns the tokens in the lines that a first metaserver has printed, by their placeholders.
func findTokens(invitation string) map[string]string {
	words := map[string]string{"metaserver": "META-TOKEN", "blockserver": "BLOCK-TOKEN", "s3": "GATEWAY-TOKEN", "login": "ADMIN-TOKEN"}
	tokens := map[string]string{}
	for line := range strings.Lines(invitation) {
		command := regexp.MustCompile(`ashlar (?:service )?(\w+) `).FindStringSubmatch(line)
		if token := regexp.MustCompile(`ashlar-join\S+`).FindString(line); command != nil && token != "" {
			tokens[words[command[1]]] = token
		}
	}
	return tokens
}

// signedCurl is an S3 client with the variables of the page. A path follows.
const signedCurl = `curl -sS --fail-with-body --cacert $AWS_CA_BUNDLE --aws-sigv4 aws:amz:us-east-1:s3 --user $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY -H x-amz-content-sha256:UNSIGNED-PAYLOAD $AWS_ENDPOINT_URL`

// useCluster stores an object with the first key, signs in to the console, and checks that nothing works without a key.
func useCluster(r *reader) {
	r.t.Helper()
	you, blocks := r.machines["you$"], readBlocks(r.t, deployPage, "Use the cluster")
	key := regexp.MustCompile(`id +(\S+)\nsecret +(\S+)`).FindStringSubmatch(r.follow(blocks[0]))
	if key == nil {
		r.t.Fatal("no key was printed")
	}
	r.words["ID"], r.words["SECRET"] = key[1], key[2]
	r.follow(blocks[1])
	you.must(inSession(signedCurl + "/first -X PUT; " + signedCurl + "/first/ca.pem -T ca.pem; ashlar get first/ca.pem - | cmp ca.pem"))

	command, shown, _ := strings.Cut(strings.TrimPrefix(blocks[2], "you$ "), "\n")
	r.typed["you$"]++
	you.must(inSession(command + " >console.log 2>&1 </dev/null &"))
	you.await(`grep -F "$1" ~/console.log`, strings.TrimSpace(shown))
	you.checkConsole(you.must(inSession("ashlar console link http://127.0.0.1:7490 | grep -o 'http://.*/.*'")))

	you.expect(inSession(`curl -sS --cacert ca.pem $AWS_ENDPOINT_URL/first/ca.pem`), "AccessDenied")
	you.must(r.fill("ashlar login 10.0.0.1:7430 --role client --save ~/client.pem --token $(ashlar token create --role client)"))
	for _, address := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		you.expect(r.fill(`cd; curl -sS --cert client.pem --cacert client.pem -H 'Content-Type: application/json' \
			-d '{"bucket":"first","name":"ca.pem","level":"LEVEL_STALE"}' https://`+address+":7400/v1/lookup"), "requires an access key")
	}
}

// checkConsole signs in with a link.
func (m *machine) checkConsole(link string) {
	m.t.Helper()
	console, secret, _ := strings.Cut(strings.TrimSpace(link), "/signin#")
	m.must(`curl -sSf --cookie-jar /tmp/cookies --header "Origin: $1" --data "$2" $1/signin; curl -sSf --cookie /tmp/cookies $1/ | grep 'Sign out'`, console, secret)
}

// restartBesideOtherStops checks that the servers ask the leader, also with the certificate of a blockserver.
func restartBesideOtherStops(r *reader) {
	r.t.Helper()
	you := r.machines["you$"]
	you.await(inSession("ashlar node maintenance 2"))
	r.machines["host4#"].expect("! ashlar service blockserver --log-level debug 2>&1", "node 2 is in maintenance")
	you.must(inSession("ashlar node maintenance 2 --end"))

	r.machines["host3#"].must("systemctl stop ashlar-metaserver")
	r.machines["host2#"].expect("! ashlar service metaserver --log-level debug 2>&1", "have no quorum")
	r.machines["host3#"].must("systemctl start ashlar-metaserver")
	r.machines["host2#"].must("ashlar service metaserver --log-level debug")
}

// changeSettings follows the page, and then makes mistakes, which must leave the servers as they were.
func changeSettings(r *reader) {
	r.t.Helper()
	r.follow(readBlocks(r.t, deployPage, "Change a setting")...)
	gateway, blockserver := r.machines["host7#"], r.machines["host4#"]
	gateway.expect("journalctl --unit ashlar-s3 | grep 'serves S3 clients' | tail -1", `cache="1.0 GiB"`)

	gateway.must("cp /etc/ashlar/s3.env /tmp/before")
	gateway.expect("! ashlar service s3 --domain s3.example.com 2>&1", `(?s)has not joined for the host s3.example.com.*settings are as before`)
	gateway.must("cmp /etc/ashlar/s3.env /tmp/before")
	gateway.awaitServing("ashlar-s3")

	const addDisk = "ashlar service blockserver --data /srv/ashlar/disk1/blocks --data /srv/ashlar/disk3/blocks"
	blockserver.expect("mkdir /srv/ashlar/disk3; ! "+addDisk+" 2>&1", "disk3 is not a disk that is mounted")
	blockserver.must("mount -t tmpfs -o size=8g,mode=755 none /srv/ashlar/disk3; " + addDisk + "; test -d /srv/ashlar/disk3/blocks")

	// A mistyped token leaves no unit that restarts for ever.
	blockserver.expect(r.fill("! ashlar service s3 --listen 10.0.0.4 --join 10.0.0.1:7430 --token BLOCK-TOKEN 2>&1"), "needs one for the role gateway")
	blockserver.expect("systemctl show --property ActiveState,UnitFileState ashlar-s3", "ActiveState=(inactive|failed)\nUnitFileState=disabled")
}
