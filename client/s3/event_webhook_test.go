package s3_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol/pb"
)

// eventReceiver is the webhook of one bucket, and has its name. It refuses the requests to any path but /up.
type eventReceiver struct {
	w           *world
	bucket, url string
	records     wait.List[s3event.Record]
}

func startEventReceiver(w *world, bucket string) *eventReceiver {
	r := &eventReceiver{w: w, bucket: bucket}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, q *http.Request) {
		var m struct {
			EventName string
			s3event.Message
		}
		if q.URL.Path != "/up" || json.NewDecoder(q.Body).Decode(&m) != nil || strings.Count(m.EventName, "s3:") != 1 {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		r.records.Add(m.Records...)
	}))
	w.t.Cleanup(server.Close)
	r.url = server.URL
	w.must(200, "PUT", "/"+bucket, "")
	return r
}

func (r *eventReceiver) register(path string, minio bool) {
	if _, err := admin.New(r.w.c).SetWebhook(r.w.t.Context(), &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: r.bucket, Url: r.url + path, MinioFormat: minio}}); err != nil {
		r.w.t.Fatal(err)
	}
}

func (r *eventReceiver) subscribe(rule string) reply {
	return r.w.must(200, "PUT", "/"+r.bucket+"?notification",
		"<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::"+r.bucket+":webhook</Queue>"+rule+"</QueueConfiguration></NotificationConfiguration>")
}

// await returns all records once the last one is about this key.
func (r *eventReceiver) await(key string) []s3event.Record {
	return r.records.UntilLast(r.w.t, "the event about "+key, func(e s3event.Record) bool { return e.S3.Object.Key == key })
}

func testCopyEvents(t *testing.T, w *world) {
	const source = "X-Amz-Copy-Source"
	r := startEventReceiver(w, "copy-events")
	r.register("/up", false)
	r.subscribe("<Event>s3:ObjectCreated:Copy</Event>")
	r.subscribe("<Event>s3:ObjectCreated:*</Event>")
	w.must(200, "PUT", "/copy-events/small", "1")
	upload := "/copy-events/parts?uploadId=" + between(w.must(200, "POST", "/copy-events/parts?uploads", "").body, "<UploadId>", "<")
	etag := between(w.must(200, "PUT", upload+"&partNumber=1", "", source, "copy-events/small").body, "<ETag>", "<")
	w.must(200, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	w.must(200, "PUT", "/copy-events/of-small", "", source, "copy-events/small")
	w.must(200, "PUT", "/copy-events/of-parts", "", source, "copy-events/parts")
	w.must(200, "PUT", "/copy-events/parts", "", source, "copy-events/parts", "X-Amz-Metadata-Directive", "REPLACE", "X-Amz-Meta-Seen", "yes")
	from := client.Source{Bucket: "copy-events", Name: "parts"}
	w.check(w.c.Copy(t.Context(), from, "copy-events", "copied"))
	w.check(w.c.Compose(t.Context(), "copy-events", "composed", []client.Source{from, from}))
	w.check(w.c.Put(t.Context(), "copy-events", "as-copy", strings.NewReader("1"), client.AsCopy()))
	w.check(w.c.Move(t.Context(), from, "copy-events", "moved"))
	var got []string
	for _, record := range r.await("moved") {
		got = append(got, record.S3.Object.Key+" "+strings.TrimPrefix(record.EventName, "ObjectCreated:"))
		if record.S3.Object.UserMetadata != nil || record.Origin != nil {
			t.Errorf("S3's format has MinIO's fields: %+v", record)
		}
	}
	want := []string{"small Put", "parts CompleteMultipartUpload", "of-small Copy", "of-parts Copy", "parts Copy", "copied Copy", "composed Put", "as-copy Copy", "moved Copy"}
	if !slices.Equal(got, want) {
		t.Errorf("the events are %q", got)
	}
}

// testMinIORecords gives a webhook its format only when the objects of its events are gone.
func testMinIORecords(t *testing.T, w *world) {
	const name = "/minio-events/u/1/in/a.ogg"
	r := startEventReceiver(w, "minio-events")
	r.register("/down", false)
	response := r.subscribe("<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event><Event>s3:ObjectAccessed:*</Event>" +
		"<Filter><S3Key><FilterRule><Name>prefix</Name><Value>u/*/in/</Value></FilterRule></S3Key></Filter>")
	w.hasHeaders(response, "Warning", `299 - "`+s3event.ReadsWarning+`"`)
	w.must(200, "PUT", name, "1", "X-Amz-Meta-Room-Id", "7", "X-Amz-Meta-Ashlar-Type", "own", "Content-Type", "audio/ogg", "X-Amz-Storage-Class", "REDUCED_REDUNDANCY",
		"Cache-Control", "no-cache", "Content-Disposition", "inline", "Content-Encoding", "identity", "Content-Language", "en", "Expires", "0")
	w.must(200, "PUT", name, "2", "X-Amz-Meta-Room-Id", "8")
	w.must(200, "PUT", name+"?tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
	w.must(204, "DELETE", name, "")
	w.must(200, "PUT", "/minio-events/u/1/out/a.ogg", "3")
	w.must(200, "PUT", "/minio-events/u/2/in/last", "4")
	r.register("/up", true)

	second := map[string]string{"X-Amz-Meta-Room-Id": "8", "content-type": "binary/octet-stream"}
	want := []struct {
		name     string
		metadata map[string]string
	}{
		{"s3:ObjectCreated:Put", map[string]string{
			"X-Amz-Meta-Room-Id": "7", "X-Amz-Meta-Ashlar-Type": "own", "content-type": "audio/ogg", "x-amz-storage-class": "REDUCED_REDUNDANCY",
			"cache-control": "no-cache", "content-disposition": "inline", "content-encoding": "identity", "content-language": "en", "expires": "0",
		}},
		{"s3:ObjectCreated:Put", second},
		{"s3:ObjectCreated:PutTagging", second},
		{"s3:ObjectRemoved:Delete", nil},
		{"s3:ObjectCreated:Put", map[string]string{"content-type": "binary/octet-stream"}},
	}
	records := r.await("u%2F2%2Fin%2Flast")
	if len(records) != len(want) {
		t.Fatalf("the records are %+v", records)
	}
	for i, got := range records {
		if o := got.S3.Object; got.EventName != want[i].name || !maps.Equal(o.UserMetadata, want[i].metadata) || o.ContentType != want[i].metadata["content-type"] {
			t.Errorf("record %d is %+v", i, got)
		}
	}
	list, err := admin.New(w.c).Webhooks(t.Context())
	var reads []string
	for _, info := range list.GetWebhooks() {
		for _, d := range info.GetDeliveries() {
			if d.GetAsksForReads() {
				reads = append(reads, d.GetBucket())
			}
		}
	}
	if err != nil || fmt.Sprint(reads) != "[minio-events]" {
		t.Errorf("these buckets ask for reads: %v, %v", reads, err)
	}
}
