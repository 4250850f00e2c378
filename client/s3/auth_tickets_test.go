package s3_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUploadOutlastsItsKey(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g, half := newGranted(t), text(2<<20)
	g.must(200, "PUT", "/slow", "")
	ops := admin.New(g.c)
	made, err := ops.CreateKey(t.Context(), &pb.KeyCreateRequest{KeepMs: 10_000, Grants: []*pb.Grant{{Verbs: uint32(access.All)}}})
	g.noError(err)
	w := g.as(s3.OneKey{ID: made.GetKey().GetId(), Secret: made.GetSecret()})
	expire := readerFunc(func([]byte) (int, error) {
		wait.For(func() bool { return w.do("GET", "/slow", "").status == 403 })
		return 0, io.EOF
	})
	r := w.request("PUT", "/slow/a", half+"."+half)
	r.Body = io.NopCloser(io.MultiReader(strings.NewReader(half), expire, strings.NewReader("."+half)))
	sign(r, w.key, time.Now(), "")
	w.responses(w.send(r), 200, "")
	g.mustRead("", "/slow/a", half+"."+half)
	w.refusesWith("InvalidAccessKeyId", "PUT", "/slow/b", "begun too late")
}
