package movein

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// checkSafeguards refuses to serve with wider access than MinIO gave, until the operator has accepted each difference.
// That is recorded, so that the variable is free for the next choice.
func (r *run) checkSafeguards(ctx context.Context, found minioimport.Safeguards) error {
	if found.CORSOrigins != "" { // They are saved with the record, which outlasts MinIO's files.
		r.record.Origins = found.CORSOrigins
	}
	var settings, losses, choices []string
	for _, s := range found.List {
		if !slices.Contains(r.record.Accepted, s.Setting) {
			settings = append(settings, s.Setting)
			losses = append(losses, s.Setting+": "+s.Loss)
		}
	}
	accept := choiceFor("accept", r.client.Cluster(), settings)
	if settings != nil && r.cfg.Choice == accept {
		r.log.Warn("serving without these settings of MinIO", "settings", strings.Join(settings, ", "))
		r.record.Accepted = append(r.record.Accepted, settings...)
		if err := r.record.save(ctx, r.client); err != nil { // A store that cannot write must still serve.
			r.log.Warn("the choice is not recorded; keep it for the next start", "error", err)
		}
		losses = nil
	} else if settings != nil {
		choices = append(choices, offer("serve without "+strings.Join(settings, ", "), accept))
	}
	if losses != nil && r.record.Phase != "" && r.record.Phase != copying && slices.Contains(settings, minioimport.RootAccess) {
		choices = append(choices, "Root's service accounts that have moved in stay active then; `ashlar key list` shows them, and `ashlar key set ID --inactive` stops one.")
	}
	if losses == nil {
		return nil
	}
	if !r.record.IsFreed {
		choices = append(choices, r.describeWayBack())
	}
	return refuse("MinIO has settings that protect its data or report its changes, and that Ashlar does not take over:\n  "+strings.Join(losses, "\n  "), choices...)
}

// checkNewSafeguards is for a store that has served clients, when MinIO has run since. Unreadable settings do not stop it.
func (r *run) checkNewSafeguards(ctx context.Context, store *miniofolder.Store) error {
	found := minioimport.FindSafeguards(ctx, store, r.cfg.Variables)
	found.List = slices.DeleteFunc(found.List, func(s minioimport.Safeguard) bool { return s.Setting == minioimport.UnknownSettings })
	return r.checkSafeguards(ctx, found)
}

// keepOrigins lets the gateway allow only the origins that MinIO's stored settings did, unless the operator has named others.
func (r *run) keepOrigins() {
	if r.record.Origins == "" || r.server.HasOrigins {
		return
	}
	r.origins = strings.Split(strings.ReplaceAll(r.record.Origins, " ", ""), ",")
	r.log.Info("browsers may send requests only from the origins that MinIO has allowed; MINIO_API_CORS_ALLOW_ORIGIN names others",
		"origins", r.record.Origins)
}

// CORSOrigins returns the origins that replace the default of MinIO mode, or nil. Run must have succeeded.
func (m *Mover) CORSOrigins() []string { return m.origins }
