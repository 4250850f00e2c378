package advice

// These are the findings about metaservers and their quorum.
var (
	NotServing = define(Kind{
		code: "not-serving", severity: critical, topic: topicMetadata, page: "recover/restore.md",
		cause:  "The metaservers refuse all requests, for example because their metadata is older than the blocks.",
		remedy: "Run `ashlar doctor` on a machine with a metaserver.",
	})
	OnlyReads = define(Kind{
		code: "only-reads", severity: critical, topic: topicMetadata, page: "recover/disk.md",
		cause:  "One of two voters is missing, so the metadata has no quorum. The other one serves reads.",
		remedy: "Bring the missing disk back. Replace it only if it is dead.",
	})
	NoLeader = define(Kind{
		code: "no-leader", severity: critical, topic: topicMetadata, page: "recover/quorum.md",
		cause:  "No majority of the voters can reach each other.",
		remedy: "Start the servers, and repair their links. `ashlar doctor` on each machine names the cause.",
	})
	NotTheLeader = define(Kind{
		code: "not-the-leader", severity: note, topic: topicMetadata,
		cause:  "The response came from a metaserver that is not the leader. Only the leader monitors the blockservers.",
		remedy: "Unless you have asked with `--stale`, check the link to the leader.",
	})
	MetadataFull = define(Kind{
		code: "metadata-full", severity: critical, topic: topicMetadata,
		cause:  "The disks of the metaservers have no space for new objects.",
		remedy: "Free space on those disks, or delete objects.",
	})
	MetaserverFull = define(Kind{
		code: "metaserver-full", severity: warning, topic: topicMetadata,
		cause:  "The disk of one metaserver has almost no space for the Raft log.",
		remedy: "Free space on that disk. The metaserver then catches up.",
	})
	MetaserverSilent = define(Kind{
		code: "metaserver-silent", severity: warning, topic: topicMetadata, page: "recover/machine.md",
		cause:  "A metaserver does not respond: it is stopped, or its network link or its disk has failed.",
		remedy: "Remove the cause that the finding names. Replace the server only if it will not return.",
	})
	MetaserverUnreachable = define(Kind{
		code: "metaserver-unreachable", severity: warning, topic: topicMetadata, page: "operate/monitor.md",
		cause:  "Two voters cannot connect to each other, although both respond. If a third voter fails, they may be unable to elect a leader.",
		remedy: "Check the firewalls, the MTU and DNS on the links that the finding names. Stop no metaserver until then.",
	})
	MachineSilent = define(Kind{
		code: "machine-silent", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "The leader can use none of the servers of a machine.",
		remedy: "Start the machine and its servers, and check the network.",
	})
	NoSpareMetaserver = define(Kind{
		code: "no-spare-metaserver", severity: warning, topic: topicMetadata, page: "recover/quorum.md",
		cause:  "The failure of one more voter would end the quorum. With fewer than three machines, this is a note.",
		remedy: "Bring back the voters that do not respond, or add one.",
	})
	HandedOver = define(Kind{
		code: "handed-over", severity: note, topic: topicMetadata,
		cause:  "The leader has handed leadership to another metaserver, for the reason that the finding names.",
		remedy: "Nothing, unless it happens often.",
	})
)
