//go:build scenarios

package distance

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// With longRoundTrip, the first request on a connection takes more than the timeout of a ping.
	longRoundTrip = 400 * time.Millisecond
	// tooLongRoundTrip is more than the servers of a cluster may have between them.
	tooLongRoundTrip = 1200 * time.Millisecond
)

// awaitDoctor runs doctor on all these machines until it prints a text. Meanwhile, it must blame nothing untested.
func awaitDoctor(t *testing.T, text string, on ...*server.Machine) {
	t.Helper()
	var asking sync.WaitGroup
	for _, m := range on {
		asking.Go(func() {
			var out string
			var err error
			hasSaidIt := wait.For(func() bool {
				out, err = m.Try("doctor")
				if strings.Contains(out, "firewall") || strings.Contains(out, "MTU") {
					t.Errorf("doctor on %s blames a link that loses nothing:\n%s", m.Address, out)
					return true
				}
				return strings.Contains(out, text)
			})
			if !hasSaidIt {
				t.Errorf("doctor on %s does not say %q: %v\n%s", m.Address, text, err, out)
			}
		})
	}
	asking.Wait()
}

// listMetaservers returns the users that run the metaserver of each site.
func (b *bed) listMetaservers() (all []*server.Machine) {
	for _, s := range b.sites {
		all = append(all, s.processes[0].Machine)
	}
	return all
}

func TestDoctorTakesDistanceForNoFault(t *testing.T) {
	inEachDeployment(t, func(t *testing.T, deploy deployment) {
		b := newBed(t)
		b.setRoundTrip(longRoundTrip)
		b.startCluster(deploy, ashlar)
		traveler := server.NewMachine(t, ashlar, b.addMachine("laptop", "abroad"))
		token := strings.TrimSpace(b.operator.Run("token", "create", "--role", "admin"))
		traveler.Run("login", b.sites[0].host.Address+":7430", "--token", token)

		b.moveAway("abroad", tooLongRoundTrip)
		awaitDoctor(t, "All is well", traveler)
		traveler.AwaitSuccess("status")

		b.moveAway("abroad", longRoundTrip)
		awaitDoctor(t, "All is well", append(b.listMetaservers(), traveler)...)

		b.setRoundTrip(tooLongRoundTrip)
		awaitDoctor(t, "and servers need less than 1000 ms", b.listMetaservers()...)
	})
}
