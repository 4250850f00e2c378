package s3_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

// addElements makes the source add text before an end tag in its responses.
func (w *importWorld) addElements(before ...string) {
	var pairs []string
	for i := 0; i < len(before); i += 2 {
		pairs = append(pairs, before[i], before[i+1]+before[i])
	}
	w.setFault(func(out http.ResponseWriter, _ *http.Request, ans *httptest.ResponseRecorder) bool {
		changed := strings.NewReplacer(pairs...).Replace(ans.Body.String())
		return changed != ans.Body.String() && respondWith(out, changed)
	})
}

func testImportEventHolds(_ *testing.T, w *importWorld) {
	at := "/" + w.bucket
	w.enableVersioning()
	w.from.must(200, "PUT", at+"?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
		"<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
	id := w.put("contract", "content")
	w.addElements("</DefaultRetention>", "<DefaultEventHold><Years>7</Years></DefaultEventHold>",
		"</Retention>", "<EventHold>ON</EventHold><EventHoldDuration><Years>7</Years></EventHoldDuration>")
	problems := []string{"DefaultEventHold", "its event hold is a legal hold here"}
	w.run(s3.Import{DryRun: true}, s3.ImportProgress{Copied: 1}, problems...)
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1}, problems...)
	w.run(s3.Import{Delete: true}, s3.ImportProgress{Present: 1}, problems...)
	w.run(s3.Import{Verify: true}, s3.ImportProgress{Present: 1}, problems...)
	w.to.hasHeaders(w.to.must(200, "GET", at+"/contract", ""), "X-Amz-Object-Lock-Legal-Hold", "ON", "X-Amz-Object-Lock-Mode", "GOVERNANCE")
	w.to.must(403, "DELETE", at+"/contract?versionId="+id, "", "X-Amz-Bypass-Governance-Retention", "true")

	w.addElements("</Retention>", "<EventHold>OFF</EventHold>")
	w.run(s3.Import{}, s3.ImportProgress{Present: 1}, "--delete lifts it")
	w.run(s3.Import{Delete: true}, s3.ImportProgress{Present: 1, Updated: 1})
	w.wantSame("object-lock")
}

func testImportUnknownElements(_ *testing.T, w *importWorld) {
	w.put("name", "content")
	w.from.must(200, "PUT", "/"+w.bucket+"?publicAccessBlock", "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>")
	w.addElements("</VersioningConfiguration>", "<ExcludeFolders>true</ExcludeFolders><ExcludedPrefixes/><Future/>",
		"</PublicAccessBlockConfiguration>", "<BlockMore>true</BlockMore>",
		"</NotificationConfiguration>", "<TopicConfiguration><Topic>a</Topic></TopicConfiguration><QueueConfiguration><Unless/></QueueConfiguration>")
	w.run(s3.Import{}, s3.ImportProgress{Copied: 1}, "exceptions from versioning", "Future", "BlockMore", "TopicConfiguration", "Unless")
	w.to.has(w.to.must(200, "GET", "/"+w.bucket+"?publicAccessBlock", ""), "<BlockPublicAcls>true")
}
