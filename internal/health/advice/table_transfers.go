package advice

// These are the findings about gateways, zones, and the links that carry blocks.
var (
	GatewaySilent = define(Kind{
		code: "gateway-silent", severity: warning, topic: topicServer, page: "operate/monitor.md",
		cause:  "A separate gateway has not reported to the leader for a minute, and did not shut down cleanly.",
		remedy: "Start it, or check its link. If it is gone for good, run `ashlar s3 forget`.",
	})
	GatewayCutOff = define(Kind{
		code: "gateway-cut-off", severity: warning, topic: topicServer, page: "operate/monitor.md",
		cause:  "A gateway reaches too few blockservers for a write quorum, although the leader reaches enough.",
		remedy: "Check the firewalls, the MTU and DNS on the links that the finding names.",
	})
	BlockserverUnreachable = define(Kind{
		code: "blockserver-unreachable", severity: warning, topic: topicServer, page: "operate/monitor.md",
		cause:  "A blockserver or a gateway cannot exchange blocks with a blockserver that the leader reaches.",
		remedy: "Check the firewalls, the MTU and DNS on the links that the finding names.",
	})
	MetaserverOutOfReach = define(Kind{
		code: "metaserver-out-of-reach", severity: warning, topic: topicServer, page: "operate/monitor.md",
		cause:  "A gateway or a blockserver cannot connect to a voter that responds to the leader. It depends on the other voters.",
		remedy: "Check the firewalls, the MTU and DNS on the links that the finding names.",
	})
	TransfersSlow = define(Kind{
		code: "transfers-slow", severity: note, topic: topicServer,
		cause:  "A link between two servers works, but a probe of 10 KiB takes seconds.",
		remedy: "Look at the bandwidth and the load of the link, and at the CPU load at its ends.",
	})
	ZoneSilent = define(Kind{
		code: "zone-silent", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "The leader can use no server on any machine of a zone.",
		remedy: "Check what these machines share: power, switch and uplink.",
	})
)
