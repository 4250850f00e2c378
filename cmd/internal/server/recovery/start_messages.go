package recovery

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
)

// checkMachineNames refuses a name that the cluster does not know.
func (p *planner) checkMachineNames() error {
	for _, name := range p.request.Machines {
		if p.uncounted == nil && !p.cost.knowsMachine(name) {
			others := cmp.Or(strings.Join(p.listOtherMachines(p.cost, nil), ", "), "none")
			return refuse("nothing was done: --lost %s names no disk of this machine, and no other machine. This machine has %s. The other machines are: %s",
				protocol.Quote(name), disks.Describe(p.Disks.Record().Disks), others)
		}
	}
	return nil
}

func (p *planner) explainRefusal(v verdict.Verdict) error {
	missing := p.Disks.Missing()
	switch v.Reason {
	case verdict.Responds:
		return protocol.Errorf(protocol.PreconditionFailed,
			"--lost would give up node %d of machine %s, but the cluster has a leader, and that node responds at %s. "+
				"Start without --lost; `ashlar node drain` retires a node that works. %s", p.live.GetNode(), topology.MachineOf(p.live), p.live.GetAddress(), livecluster.Advice)
	case verdict.SecondCluster:
		awaited := slices.DeleteFunc(slices.Clone(missing), func(e disks.Entry) bool { return slices.Contains(p.request.Disks, e.ID) })
		return refuse("a cluster was created on a disk that is missing, so a second one is not created. Mount and name %s. If it is lost permanently, this starts a new cluster:\n\n  %s\n",
			disks.Describe(awaited), p.Command+" --lost "+strings.Join(disks.ListIDs(missing), ","))
	case verdict.MetadataIsMissing:
		return refuse("all metadata is on %s, which is missing; mount it, and name it with --metadata-dir", disks.Describe(disks.ListMetadataDisks(missing, nil)))
	case verdict.AwaitsDisk:
		return refuse("%s Mount and name the disks that you have, start without --lost, and run `ashlar doctor`", p.describeMissingQuorum())
	case verdict.SourceIsDamaged, verdict.NoSource:
		return p.refuseDamagedSource("Start without --lost, and run `ashlar doctor`")
	case verdict.BackupIsNewer:
		return refuseNewerBackup(p.version, p.backup)
	case verdict.Uncounted:
		return refuse("nothing was done: the data that --lost would lose cannot be counted, because %s. Start the machines that have the metadata; or continue without the count:\n\n  %s\n",
			protocol.AsError(p.uncounted).Detail, p.writeConsent())
	case verdict.Unconfirmed:
		return p.cost.RefuseUnconfirmed(p.listNames())
	}
	return p.askForConsent(v.Risks)
}

func (p *planner) askForConsent(risks verdict.Risks) error {
	if risks.Has(verdict.LosesAllMetadata) {
		withMetadata := slices.DeleteFunc(p.listNamed(p.request), func(e disks.Entry) bool { return e.Meta == disks.MetaEntry{} })
		return refuse("--lost would give up all metadata that this machine knows of, on %s. Mount it if you can. "+
			"If it is lost permanently, restore the metadata from a backup, and add --join; or add --accept-loss", disks.Describe(withMetadata))
	}
	text := p.describeCost(risks)
	if risks.Has(verdict.DamagesObjects) {
		text += "\n\nKeep the old disks, if you have them: `ashlar heal` recovers objects from them, from a second site, or from the original files."
	}
	return refuse("nothing was done; it needs --accept-loss.\n\n%s\n\nTo continue:\n\n  %s\n", text, p.writeConsent())
}

func (p *planner) describeCost(risks verdict.Risks) string {
	return p.describeDamage(p.listNames(), p.cost) + p.describeRisks(risks, p.request, p.cost)
}

func (p *planner) listNames() string {
	return strings.Join(slices.Concat(p.request.Disks, p.request.Machines), " and ")
}

// writeConsent returns the command line that accepts the loss.
func (p *planner) writeConsent() string {
	return p.Command + " --lost " + strings.Join(slices.Concat(p.request.Disks, p.request.Machines), ",") + " --accept-loss"
}

func (p *planner) describeMissingQuorum() string {
	text := "the metadata has no quorum without " + disks.Describe(p.Disks.Missing()) + "."
	if len(p.facts.ListVoters()) == 2 && !p.facts.HasWitness {
		text += " Reads cannot be served either, because the configuration folder has no record which proves that the remaining disk is current."
	}
	return text
}

// logVerdict tells the operator what a start that goes on waits for, or gives up.
func (p *planner) logVerdict(v verdict.Verdict) {
	switch {
	case v.Action == verdict.Wait:
		// The disk may appear, or `ashlar disk forget` may give it up.
		p.log.Error("this server waits, because " + p.describeMissingQuorum())
	case p.uncounted != nil:
		p.log.Warn("the data that --lost would lose cannot be counted; `ashlar scrub damaged` lists it afterwards", "error", p.uncounted)
	case v.Risks != 0:
		LogCost(p.log, p.describeCost(v.Risks))
	}
}

// LogCost writes each line of the text as a warning.
func LogCost(log *slog.Logger, text string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			log.Warn(line)
		}
	}
}
