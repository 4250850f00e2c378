package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

var encryptionDesc = prometheus.NewDesc("ashlar_meta_members_by_encryption",
	"Metaservers and blockservers, by what protects their folders at rest: plain, encrypted or declared.", []string{"role", "state"}, nil)

var encryptionLabels = [...]string{
	pb.EncryptionState_ENCRYPTION_STATE_PLAIN:     "plain",
	pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED: "encrypted",
	pb.EncryptionState_ENCRYPTION_STATE_DECLARED:  "declared",
}

func (c Collector) collectEncryption(out chan<- prometheus.Metric, v state.Reader) {
	status, err := state.Status(v)
	if err != nil {
		return
	}
	var metaservers, blockservers [len(encryptionLabels)]float64
	var withoutSlot float64
	count := func(counts []float64, e *pb.FolderEncryption, isKnown bool) {
		counts[e.GetState()]++
		if isKnown && e.GetState() == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED &&
			(e.GetRecoveryKey() == "" || e.GetRecoveryKey() != status.GetRecoveryKey()) {
			withoutSlot++
		}
	}
	for _, m := range status.GetMembers() {
		count(metaservers[:], m.GetEncryption(), c.IsLeader())
	}
	for _, n := range status.GetNodes() {
		isKnown := c.DescribeNode(n)
		count(blockservers[:], n.GetEncryption(), c.IsLeader() && isKnown)
	}
	for i, label := range encryptionLabels {
		out <- prometheus.MustNewConstMetric(encryptionDesc, prometheus.GaugeValue, metaservers[i], "metaserver", label)
		out <- prometheus.MustNewConstMetric(encryptionDesc, prometheus.GaugeValue, blockservers[i], "blockserver", label)
	}
	gauge{"ashlar_meta_encryption_required", "1 if the cluster admits no server with an unencrypted folder.", oneIf(status.GetEncryptionRequired())}.send(out)
	gauge{
		"ashlar_meta_members_without_recovery_key",
		"Encrypted members with a folder that the cluster's recovery key does not open. Only the leader counts them; other metaservers report 0.", withoutSlot,
	}.send(out)
}
