package movein

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol/pb"
)

func describeRedundancy(r Redundancy) string {
	code, _ := r.Code.MarshalText()
	return fmt.Sprintf("%s/%d", code, r.Copies)
}

func TestNewStoreHasMinIOsParity(t *testing.T) {
	for _, c := range []struct {
		drives int
		class  string
		server Server
		want   string
	}{
		{drives: 1, want: "/1"},
		{drives: 2, want: "/2"},
		{drives: 3, want: "2+1/3"},
		{drives: 4, want: "2+2/3"},
		{drives: 6, want: "3+3/4"},
		{drives: 8, want: "4+4/5"},
		{drives: 16, want: "12+4/5"},
		{drives: 20, want: "6+4/5"},
		{drives: 32, want: "12+4/5"},
		{drives: 3, class: "EC:2", want: "/3"},
		{drives: 8, class: "EC:2", want: "6+2/3"},
		{drives: 4, class: "EC:0", want: "3+1/3"},
		{drives: 8, server: Server{Code: &pb.NewBuckets{}}, want: "/3"},
		{drives: 8, server: Server{Code: &pb.NewBuckets{AutoCode: true}}, want: "4+2/3"},
		{drives: 8, server: Server{HasPeers: true}, want: "/3"},
	} {
		m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: make([]string, c.drives)}, Parity: c.class}, server: c.server}
		if got := describeRedundancy(m.planRedundancy(t.Context(), nil)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestParityOfTheObjectsOutweighsALowerSetting(t *testing.T) {
	for _, fixture := range []string{"four-drives", "two-pools"} {
		drives, _ := miniotest.Unpack(t, fixture)
		r, err := PlanRedundancy(t.Context(), s3.MinIOFolders{Folders: drives}, "EC:0")
		must(t, err)
		store, _, err := open(t.Context(), s3.MinIOFolders{Folders: drives})
		must(t, err)
		if want := store.SetSize() / 2; r.Code.Parity() != want {
			t.Errorf("%s: got %s, want a parity of %d", fixture, r, want)
		}
	}
}

func TestOfferToFreeSaysWhetherItSuffices(t *testing.T) {
	drives, _ := miniotest.Unpack(t, "four-drives")
	store, _, err := open(t.Context(), s3.MinIOFolders{Folders: drives})
	must(t, err)
	buckets, err := store.Buckets(t.Context())
	must(t, err)
	m := &Mover{cfg: Config{Source: s3.MinIOFolders{Folders: drives}}}
	offersWith := func(parity int, free func(demand) int64) string {
		d := demand{Redundancy: likeMinIO(4, 4, parity)}
		for o := range listAll(t.Context(), store, buckets) {
			d.add(o)
		}
		v := volume{0: {folders: 4, free: 4*spacePerDrive + free(d)}}
		b := (&run{Mover: m, store: store, record: &record{}, census: &census{demand: d}}).blockForSpace(v, v)
		return describeSteps(b.Steps) + strings.Join(b.Evidence, "\n")
	}
	if got := offersWith(2, func(d demand) int64 { return d.peakWithLogs() }); !strings.Contains(got, "=free-") || strings.Contains(got, "may lack") ||
		!strings.Contains(got, "metadata survives fewer") {
		t.Errorf("with enough space for the peak:\n%s", got)
	}
	if got := offersWith(2, func(d demand) int64 { return d.peakWithLogs() - 4096 }); !strings.Contains(got, "=free-") || !strings.Contains(got, "may lack") {
		t.Errorf("with less:\n%s", got)
	}
	if got := offersWith(1, func(d demand) int64 { return d.whole / 2 }); !strings.Contains(got, "may lack") || !strings.Contains(got, "more parity") {
		t.Errorf("with a weaker code:\n%s", got)
	}
}
