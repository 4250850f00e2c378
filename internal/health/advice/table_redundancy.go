package advice

// These are the findings about copies and erasure coding.
var (
	BlocksLost = define(Kind{
		code: "blocks-lost", severity: critical, topic: topicRedundancy, page: "recover/heal.md",
		cause:  "Blocks have no copy left, so the objects that need them are damaged.",
		remedy: "Keep all old disks. `ashlar heal` repairs the objects from an export, a second site, an old disk or the original files.",
	})
	BlocksUnreadable = define(Kind{
		code: "blocks-unreadable", severity: critical, topic: topicRedundancy, page: "recover/heal.md",
		cause:  "All copies of some blocks are on disks that do not respond.",
		remedy: "Bring those disks back, and do not erase or remove any of them. An export can supply the blocks meanwhile.",
	})
	BlocksAtRisk = define(Kind{
		code: "blocks-at-risk", severity: warning, topic: topicRedundancy,
		cause:  "Blocks have fewer reachable copies than their replication factor. The leader waits up to 2.5 seconds for the last copies of running writes.",
		remedy: "Remove the cause that the finding names. Repair is automatic.",
	})
	MirrorBehind = define(Kind{
		code: "mirror-behind", severity: warning, topic: topicRedundancy, page: "start/cluster.md",
		cause:  "One of two machines may lack acknowledged writes, because it is or was unreachable, or has just joined.",
		remedy: "Bring that machine back. It catches up by itself.",
	})
	CopiesBad = define(Kind{
		code: "copies-bad", severity: warning, topic: topicRedundancy,
		cause:  "A scrub has found copies with bit rot.",
		remedy: "Nothing: good copies replace them. If it recurs, check the disk.",
	})
	ScrubStuck = define(Kind{
		code: "scrub-stuck", severity: warning, topic: topicRedundancy,
		cause:  "A blockserver cannot verify its blocks.",
		remedy: "Check its disks.",
	})
	ScrubLate = define(Kind{
		code: "scrub-late", severity: warning, topic: topicRedundancy,
		cause:  "Some blocks were not verified within the scrub interval.",
		remedy: "Start or resume the scrub.",
	})
	ScrubPaused = define(Kind{
		code: "scrub-paused", severity: note, topic: topicRedundancy,
		cause:  "An operator has paused the scrub.",
		remedy: "Run `ashlar scrub resume`.",
	})
	StripesBroken = define(Kind{
		code: "stripes-broken", severity: warning, topic: topicRedundancy, page: "recover/heal.md",
		cause:  "Stripes have too few shards to compute the missing ones.",
		remedy: "`ashlar scrub damaged` lists the objects that need healing. The other blocks get copies automatically.",
	})
	StripesDegraded = define(Kind{
		code: "stripes-degraded", severity: warning, topic: topicRedundancy, page: "use/erasure-coding.md",
		cause:  "Stripes have lost shards, which can still be computed.",
		remedy: "Nothing, unless rebuilding is paused or lacks blockservers.",
	})
	StripesCrowded = define(Kind{
		code: "stripes-crowded", severity: warning, topic: topicRedundancy,
		cause:  "Stripes have too many shards in one zone, usually after a change of the layout.",
		remedy: "Keep all machines running until the shards have moved.",
	})
	ParityWrong = define(Kind{
		code: "parity-wrong", severity: warning, topic: topicRedundancy,
		cause:  "A gateway and a blockserver have computed different parity within the last week.",
		remedy: "Test the memory of their machines.",
	})
	ParityUnchecked = define(Kind{
		code: "parity-unchecked", severity: warning, topic: topicRedundancy,
		cause:  "Too many new stripes wait for a check of their parity, so gateways replicate new blocks instead of coding them.",
		remedy: "Resume the checks, or remove what they wait for.",
	})
	CodeNeedsNodes = define(Kind{
		code: "code-needs-nodes", severity: warning, topic: topicRedundancy, page: "use/erasure-coding.md",
		cause:  "An erasure code has more shards than the layout has blockservers.",
		remedy: "Add blockservers, or choose a smaller code.",
	})
	CodeNeedsZones = define(Kind{
		code: "code-needs-zones", severity: warning, topic: topicRedundancy, page: "use/erasure-coding.md",
		cause:  "An erasure code would not survive the loss of a zone.",
		remedy: "Add blockservers to other zones, or accept that for the bucket.",
	})
	CodeNotInForce = define(Kind{
		code: "code-not-in-force", severity: warning, topic: topicRedundancy, page: "use/erasure-coding.md",
		cause:  "The cluster cannot use the default erasure code, usually for lack of blockservers or zones, so new buckets use replication. With the code `auto`, this is a note.",
		remedy: "Add disks or machines, or choose another code.",
	})
	Converting = define(Kind{
		code: "converting", severity: note, topic: topicRedundancy,
		cause:  "The objects of a bucket are being converted to its erasure code or replication factor.",
		remedy: "Nothing.",
	})
)
