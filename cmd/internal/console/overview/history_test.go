//go:build scenarios

package overview

import (
	"bytes"
	"crypto/rand"
	"io"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/rpc"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func totals(t *Traffic, now time.Time) (texts []string) {
	for _, c := range drawTraffic(t, now) {
		for _, l := range c.Lines {
			texts = append(texts, l.Total)
		}
	}
	return texts
}

func TestTheLastHour(t *testing.T) {
	traffic := NewTraffic("", noon)
	for range 96 {
		traffic.Count(s3.Served{At: noon, Took: 1500 * time.Microsecond, Status: 404, Sent: 1024})
	}
	traffic.Count(s3.Served{At: noon, Status: 403, Code: "AccessDenied"})
	traffic.Count(s3.Served{At: noon, Status: 503, Code: "SlowDown"})
	traffic.Count(s3.Served{At: noon, Took: 100 * time.Millisecond, Status: 503})
	traffic.Count(s3.Served{At: noon, Took: 119 * time.Second, Status: 200, Received: 120 << 20})
	// A quantile is the end of its class: 0.1 ms times 2^4, and times 2^10.
	if got := strings.Join(totals(traffic, noon.Add(5*time.Minute)), ", "); got != "97, 2, 1, 120 MiB, 96 KiB, 1.6 ms, 102 ms" {
		t.Error(got)
	}
	throughput := drawTraffic(traffic, noon.Add(5*time.Minute))[1]
	if before, during := throughput.Tips[trafficSlots-12], throughput.Tips[trafficSlots-10]; before != "" || during != "In 1.0 MiB/s · Out 0 B/s" || throughput.Top != "1.0 MiB/s" {
		t.Errorf("before the start %q, during the upload %q, at most %s", before, during, throughput.Top)
	}
	if got := strings.Join(totals(traffic, noon.Add(63*time.Minute)), ", "); got != "0, 0, 0, 0 B, 0 B, –, –" {
		t.Errorf("an hour later: %s", got)
	}
}

func TestForecast(t *testing.T) {
	const day = 24 * time.Hour
	note := func(ago time.Duration, bytes uint64) spaceNote { return spaceNote{noon.Add(-ago).Unix(), bytes} }
	for name, c := range map[string]struct {
		notes []spaceNote
		want  forecast
	}{
		"no history":         {nil, forecast{}},
		"too short":          {[]spaceNote{note(time.Minute, 0)}, forecast{}},
		"grows":              {[]spaceNote{note(9*day, 0), note(2*day, 800), note(day, 900)}, forecast{2 * day, 100, 50}},
		"shrinks":            {[]spaceNote{note(day, 1100)}, forecast{day, -100, 0}},
		"clock was set back": {[]spaceNote{note(-day, 0)}, forecast{}},
	} {
		if got := (&History{space: c.notes}).predict(1000, 5050, noon); got != c.want {
			t.Errorf("%s: %+v, not %+v", name, got, c.want)
		}
	}
}

func TestHistoryOfARealCluster(t *testing.T) {
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	c, file, nodes := cluster.Client(), filepath.Join(t.TempDir(), "growth"), rpc.NewClient(rpc.ClientConfig{Timeout: time.Minute})
	defer nodes.Close()
	put := func() {
		content, _ := io.ReadAll(io.LimitReader(rand.Reader, 1<<20))
		if _, err := c.Put(t.Context(), "docs", rand.Text(), bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	put()
	wait.Until(t, "the space is noted", func() bool { return NewHistory(file, nil).NoteSpace(t.Context(), c, noon) == nil })
	if f := NewHistory(file, nil).predict(3<<20, 21<<20, noon.Add(24*time.Hour)); f.Days != 10 {
		t.Errorf("after a restart, the forecast is %+v", f)
	}

	s := NewScraper(c, nodes)
	scrape := func() (hour slot) {
		s.Scrape(t.Context(), time.Now())
		for i := range s.Traffic.slots {
			hour.add(&s.Traffic.slots[i], 1)
		}
		return hour
	}
	scrape()
	put()
	hour := scrape()
	// A block may be sent twice, so the blockserver's own count is the measure.
	total := s.last[cluster.BlockEndpoints()[0]]
	if total == nil || hour.requests < 1 || hour.received < 1<<20 || hour.received > total.received-1<<20 || math.IsNaN(hour.quantile(0.5)) {
		t.Errorf("the second put of 1 MiB counts as %+v, and both as %+v", hour, total)
	}
}
