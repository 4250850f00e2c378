package browse

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxPreviewText bounds the text that an object's page shows, and maxPreviewImage the images, which a browser loads whole.
	maxPreviewText  = 64 << 10
	maxPreviewImage = 32 << 20
	// previewTimeout limits reading an object's preview. It is long enough for a busy machine, or for failing over to
	// another metaserver and another replica.
	previewTimeout = 15 * time.Second

	opaqueType = "application/octet-stream"
)

// media is how a browser can show an object without running anything. Kind is "image", "audio", "video" or empty.
type media struct{ Kind, Type string }

// mediaKinds lists the only types under which the console sends stored bytes. An SVG in an img element runs no script
// and loads nothing. PDF is missing because browsers show it only as a document.
var mediaKinds = map[string]string{
	"image/png": "image", "image/jpeg": "image", "image/gif": "image", "image/webp": "image", "image/avif": "image",
	"image/bmp": "image", "image/x-icon": "image", "image/vnd.microsoft.icon": "image", "image/svg+xml": "image",
	"audio/mpeg": "audio", "audio/mp4": "audio", "audio/x-m4a": "audio", "audio/aac": "audio", "audio/ogg": "audio",
	"audio/webm": "audio", "audio/flac": "audio", "audio/wav": "audio", "audio/x-wav": "audio",
	"video/mp4": "video", "video/webm": "video", "video/ogg": "video", "video/quicktime": "video",
}

// typeOf returns an object's MIME type without parameters. If the stored type is missing or generic, it is guessed from
// the object's name.
func typeOf(o client.Object) string {
	stored, _, _ := mime.ParseMediaType(o.ContentType)
	if stored == "" || strings.HasSuffix(stored, "/octet-stream") {
		stored, _, _ = mime.ParseMediaType(transfer.ContentType(o.Name))
	}
	return stored
}

func mediaOf(o client.Object) media {
	if t := typeOf(o); mediaKinds[t] != "" {
		return media{mediaKinds[t], t}
	}
	return media{Type: opaqueType}
}

func etagOf(o client.Object) string {
	return protocol.ETag(o.UserMetadata[protocol.ETagKey], o.Digest, cmp.Or(o.First, o.Version))
}

// sendContent serves an object's bytes, always as an attachment. Embedded images and media players ignore that
// disposition, while a browser that opens the URL downloads the file instead of rendering it.
func sendContent(r *web.Request) error {
	o, content, err := openContent(r)
	if err != nil {
		return err
	}
	defer content.Close()
	h := r.W.Header()
	r.Sandbox()
	h.Set("Content-Type", mediaOf(o).Type)
	h.Set("Content-Disposition", formatAttachment(baseOf(o.Name)))
	// The ETag keeps a browser that resumes a download from mixing two versions.
	h.Set("Etag", `"`+o.Version.String()+`"`)
	http.ServeContent(r.W, r.Request, "", time.Time{}, content)
	return nil
}

// formatAttachment returns the Content-Disposition of a download. It always uses the extended parameter of RFC 8187,
// because browsers decode percent signs and encoded words in the plain one.
func formatAttachment(filename string) string {
	return "attachment; filename*=UTF-8''" + strings.ReplaceAll(url.QueryEscape(filename), "+", "%20")
}

// preview is what an object's page shows of the content.
type preview struct {
	// Kind is a media.Kind, "text", or empty. If it is empty, Reason says why.
	Kind, Reason string
	Text         string
	IsCut        bool
}

func readPreview(r *web.Request, o client.Object, open func(context.Context) (io.ReadCloser, error)) preview {
	switch kind := mediaOf(o).Kind; {
	case o.IsEncrypted():
		return preview{Reason: "The object is encrypted with a customer-provided key (SSE-C). Only a client with that key can read it."}
	case o.Size == 0:
		return preview{Reason: "The object is empty."}
	case kind == "image" && o.Size > maxPreviewImage:
		return preview{Reason: "The image is too large to show here."}
	case kind != "":
		return preview{Kind: kind}
	case typeOf(o) == "application/pdf":
		return preview{Reason: "A PDF can contain scripts, so the console does not open it."}
	}
	// Limit the wait for the preview, so that the rest of the page still loads when the blockservers are down.
	ctx, cancel := context.WithTimeout(r.Context(), r.Stretch(previewTimeout))
	defer cancel()
	head, err := readHead(ctx, open)
	switch {
	case err != nil && ctx.Err() != nil:
		return preview{Reason: "The content has not arrived in time. Load the page again."}
	case err != nil:
		return preview{Reason: "The content cannot be read: " + protocol.AsError(err).Detail + "."}
	}
	isCut := o.Size > int64(len(head))
	for n := 1; isCut && n < utf8.UTFMax && !utf8.Valid(head); n++ {
		head = head[:len(head)-1] // the cut may have split a character
	}
	if !utf8.Valid(head) || bytes.IndexByte(head, 0) >= 0 {
		return preview{Reason: "It is not text, an image, audio or video."}
	}
	return preview{Kind: "text", Text: string(head), IsCut: isCut}
}

func readHead(ctx context.Context, open func(context.Context) (io.ReadCloser, error)) ([]byte, error) {
	content, err := open(ctx)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return io.ReadAll(io.LimitReader(content, maxPreviewText))
}
