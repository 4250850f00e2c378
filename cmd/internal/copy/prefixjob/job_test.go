//go:build scenarios

package prefixjob

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

func TestCheckBeforeAJobShowsProgress(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1)).Client()
	var screen strings.Builder
	j := Job{App: &app.App{Screen: &terminal.Screen{Out: io.Discard, Err: &screen, Live: true}}, Client: c, Kind: protocol.JobCopy}
	copyAll := func(from, to, prefix string) {
		j.Place = location.Object{Bucket: from}
		_, err := j.run(t.Context(), func(ctx context.Context) (client.Version, error) {
			return c.CopyPrefix(ctx, from, "", to, prefix)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 100 {
		if _, err := c.Put(t.Context(), "few", fmt.Sprint(i), strings.NewReader("content")); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 9 {
		copyAll("few", "some", fmt.Sprint(i, "/"))
	}
	for i := range 10 {
		copyAll("some", "many", fmt.Sprint(i, "/"))
	}
	copyAll("many", "copy", "longer/")
	counts := regexp.MustCompile(`checking objects before the job: (\d{4}) so far`).FindAllStringSubmatch(screen.String(), -1)
	if len(counts) < 2 || counts[1][1] <= counts[0][1] {
		t.Errorf("the terminal shows %q", screen.String())
	}
}
