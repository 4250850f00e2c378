//go:build scenarios

package exports_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/otherstores"
)

// checkRoundTrip exports twice to a store, restores from it, and imports the export's plain files as objects.
func (s *shell) checkRoundTrip(endpoint string, patterns ...string) {
	s.fill()
	target := endpoint + "/backup/site --from-env"
	s.run("ashlar export "+target, patterns...)
	s.check(s.put("film", 6<<20+1))
	s.run("ashlar rm photos/old/gone; rm -r originals/old")
	s.run("ashlar export "+target+"; ashlar export verify "+target, "sent 1 file ")
	s.checkRestore(target)
	s.run("ashlar import " + endpoint + " backup/site/photos/ --into plain --from-env; ashlar cp -r ashlar://plain/site/photos ./back; diff -r originals back")
}

// startStore returns a shell beside another cluster, and the URL of a stand-in before its bucket "backup".
func startStore(t *testing.T, cloud otherstores.Cloud) (*shell, string) {
	store := newShell(t)
	endpoint := store.startGateway()
	if !otherstores.CreateBucket(t, endpoint) {
		t.Fatal("the gateway creates no bucket")
	}
	return store, otherstores.StandIn(t, cloud, endpoint)
}

func TestRclone(t *testing.T) { newShell(t).checkRoundTrip(otherstores.StartRclone(t)) }

func TestB2(t *testing.T) {
	store, endpoint := startStore(t, otherstores.B2)
	store.run("ashlar bucket set backup --versioning enabled")
	newShell(t).checkRoundTrip(endpoint, "keeps every file that an export deletes")
}

func TestR2(t *testing.T) {
	store, endpoint := startStore(t, otherstores.R2)
	s := newShell(t)
	s.checkRoundTrip(endpoint)
	store.run("for bucket in second third; do ashlar bucket create $bucket; echo $bucket | ashlar put - $bucket/a; done")
	newShell(t).run("ashlar bucket rm photos; ashlar import "+endpoint+" --from-env; ashlar get third/a -", "\nthird\n")
}

func TestGCS(t *testing.T) {
	store, endpoint := startStore(t, otherstores.NewGCS())
	s := newShell(t)
	s.checkRoundTrip(endpoint)

	store.run(`for n in 1 2 3 4 5; do echo $n | ashlar put - photos/often; done
		for name in deleted returns; do echo first | ashlar put - photos/$name; ashlar rm photos/$name; done`)
	importAll := "ashlar import " + endpoint + " photos --into generations --from-env --delete; "
	s.run(importAll+"ashlar get generations/often -; ashlar ls --versions generations | grep -c often", "\n5\n5\n$")
	s.run("ashlar ls generations", `^[^\n]*often\n$`)
	store.run("echo again | ashlar put - photos/returns; ashlar rm photos/often")
	s.run(importAll + importAll)
	s.run("ashlar ls generations; ashlar get generations/returns -", `^[^\n]*returns\nagain\n$`)
}
