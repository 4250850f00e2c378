package blockserver

import (
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// serveManifest handles GET and PUT /v1/metadata/{slot}, where the node stores which blocks
// contain a backup of the metadata. The leader of the metaservers writes it. An operator
// who has lost all metaservers reads it.
func (s *Server) serveManifest(ctx *fasthttp.RequestCtx) error {
	if err := checkMethod(ctx, "GET, HEAD, PUT", fasthttp.MethodGet, fasthttp.MethodPut); err != nil {
		return err
	}
	path, _ := rpc.Target(ctx)
	digits := strings.TrimPrefix(string(path), protocol.PathMetadata+"/")
	slot, err := strconv.Atoi(digits)
	if err != nil || strconv.Itoa(slot) != digits {
		return protocol.Errorf(protocol.NotFound, "no such path: %s", path)
	}
	if !ctx.IsPut() {
		text, err := s.store.Manifest(rpc.Context(ctx), slot)
		if err != nil {
			return err
		}
		ctx.SetContentType("text/plain; charset=utf-8")
		ctx.SetBody(text)
		return nil
	}
	if _, err := s.requireRegistration(); err != nil {
		return err
	}
	body, err := s.readBody(ctx, protocol.MaxManifest)
	if err != nil {
		return err
	}
	defer body.release()
	if err := s.store.PutManifest(rpc.Context(ctx), slot, body.bytes); err != nil {
		return err
	}
	ctx.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}
