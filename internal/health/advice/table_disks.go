package advice

// These are the findings about disks and blockservers.
var (
	NoWriteQuorum = define(Kind{
		code: "no-write-quorum", severity: critical, topic: topicDisks,
		cause:  "Too few blockservers respond and have free space.",
		remedy: "Bring blockservers back, free space, or add disks.",
	})
	BlockserverSilent = define(Kind{
		code: "blockserver-silent", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "The leader cannot use a blockserver: it is stopped, it refuses the leader, or its network link or its disk has failed.",
		remedy: "Remove the cause that the finding names. `ashlar doctor` suggests replacing the disk only if all data can be read without it.",
	})
	DiskFailed = define(Kind{
		code: "disk-failed", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "A blockserver runs without one of its disks.",
		remedy: "Mount or reconnect the disk. Replace it only if it is dead.",
	})
	DiskSlow = define(Kind{
		code: "disk-slow", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "One disk is much slower than the others, or a metaserver's disk delays the Raft log.",
		remedy: "Check its SMART data, its cable, and what else uses it.",
	})
	DisksSlow = define(Kind{
		code: "disks-slow", severity: note, topic: topicDisks,
		cause:  "So many disks are slow that they probably share a cause.",
		remedy: "Check what else uses them.",
	})
	TooFewBlockservers = define(Kind{
		code: "too-few-blockservers", severity: warning, topic: topicDisks,
		cause:  "There are fewer blockservers than the replication factor.",
		remedy: "Add disks, or lower the replication factor.",
	})
	BlockserverFull = define(Kind{
		code: "blockserver-full", severity: warning, topic: topicDisks,
		cause:  "All disks of a blockserver are full.",
		remedy: "Free space, or add disks.",
	})
	DiskFull = define(Kind{
		code: "disk-full", severity: warning, topic: topicDisks,
		cause:  "Some disks of a blockserver are full.",
		remedy: "Free space on them, or add a disk.",
	})
	WorkWaitsForSpace = define(Kind{
		code: "work-waits-for-space", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "Repair, rebalancing, erasure coding or a higher replication factor has stopped, so that the remaining space is left for clients.",
		remedy: "Bring lost disks back, add disks, or delete objects.",
	})
	DisksShared = define(Kind{
		code: "disks-shared", severity: note, topic: topicDisks,
		cause:  "Several data folders of a blockserver are on one file system.",
		remedy: "Use one folder for each disk, or give each folder a capacity.",
	})
	CapacityUnusable = define(Kind{
		code: "capacity-unusable", severity: note, topic: topicDisks,
		cause:  "The zones differ so much in size that more than half of the capacity cannot be used.",
		remedy: "Add a disk to the smallest zone.",
	})
	BlockserverJoined = define(Kind{
		code: "blockserver-joined", severity: note, topic: topicDisks,
		cause:  "A new blockserver is not in the layout yet.",
		remedy: "Plan and apply a layout with it.",
	})
	BlockserverDrained = define(Kind{
		code: "blockserver-drained", severity: note, topic: topicDisks,
		cause:  "A drain is complete, and the blockserver stores no blocks any more.",
		remedy: "Remove it.",
	})
	ZoneRefused = define(Kind{
		code: "zone-refused", severity: warning, topic: topicDisks,
		cause:  "A blockserver has started in another zone, and objects would then not survive the loss of a zone.",
		remedy: "Start it with its former zone, or plan the change.",
	})
	Inventory = define(Kind{
		code: "inventory", severity: note, topic: topicDisks,
		cause:  "A blockserver is sending a list of its blocks to the leader, which checks that none is missing.",
		remedy: "Nothing.",
	})
	InventoryStuck = define(Kind{
		code: "inventory-stuck", severity: warning, topic: topicDisks,
		cause:  "A blockserver cannot list its files.",
		remedy: "Check its disks and their file systems.",
	})
	InventoryLate = define(Kind{
		code: "inventory-late", severity: warning, topic: topicDisks,
		cause:  "A blockserver has not listed all its files for two weeks.",
		remedy: "Run `ashlar verify`. See whether the server restarts often.",
	})
)
