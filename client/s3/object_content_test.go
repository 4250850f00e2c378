package s3_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

// testConcurrentETags: objects and parts that arrive in turns, and so share the vector lanes of MD5, each get their own
// ETag, while one client stalls, one goes away, and one states a wrong MD5.
func testConcurrentETags(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const count, stalls, leaves, lies = 12, 0, 1, 2
	w.must(200, "PUT", "/lanes", "")
	id := w.beginUpload("/lanes/parts")
	g, random := w.newGateway(s3.Config{}), chance.New(t)
	type upload struct {
		content, rest string
		body          *io.PipeWriter
		response      *httptest.ResponseRecorder
		served        sync.WaitGroup
	}
	var uploads [count]upload
	for i := range uploads {
		u := &uploads[i]
		u.content = strings.Repeat(fmt.Sprintln("upload", i, random.Int64()), 1<<17)[:1<<20+random.IntN(1<<19)]
		path := fmt.Sprint("/lanes/", i)
		if i >= count/2 {
			path = fmt.Sprintf("/lanes/parts?partNumber=%d&uploadId=%s", i, id)
		}
		r := w.request("PUT", path, u.content)
		if i == lies {
			r.Header.Set("Content-Md5", base64Of(md5Of("other")))
		} else if i%2 == 0 {
			r.Header.Set("Content-Md5", base64Of(md5Of(u.content)))
		}
		sign(r, w.key, time.Now(), "")
		r.Body, u.body = io.Pipe()
		u.rest, u.response = u.content, httptest.NewRecorder()
		u.served.Go(func() {
			defer r.Body.Close()
			g.ServeHTTP(u.response, r)
		})
	}
	send := func(u *upload, most int) {
		n := min(most, len(u.rest))
		if n == 0 {
			return
		}
		if _, err := io.WriteString(u.body, u.rest[:n]); err != nil {
			t.Error(err)
		}
		u.rest = u.rest[n:]
	}
	for range 8 {
		for i := range uploads {
			send(&uploads[i], 100_000+random.IntN(30_000))
		}
	}
	uploads[leaves].body.CloseWithError(errors.New("the client has gone"))
	for i := count - 1; i >= stalls; i-- {
		u := &uploads[i]
		if i != leaves {
			send(u, len(u.rest))
			u.body.Close()
		}
		u.served.Wait()
		switch got := u.response; i {
		case leaves:
			w.must(404, "HEAD", fmt.Sprint("/lanes/", i), "")
		case lies:
			if !strings.Contains(got.Body.String(), "BadDigest") {
				t.Errorf("a wrong Content-MD5 gets %d %s", got.Code, got.Body)
			}
		default:
			if want := fmt.Sprintf(`"%x"`, md5Of(u.content)); got.Code != http.StatusOK || !strings.Contains(fmt.Sprint(got.Header()), want) {
				t.Errorf("upload %d: %d %v %s, want the ETag %s", i, got.Code, got.Header(), got.Body, want)
			}
		}
	}
	w.must(204, "DELETE", "/lanes/parts?uploadId="+id, "")
}
