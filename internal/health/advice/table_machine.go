package advice

// These are the causes that a machine finds by itself. They need no leader.
var (
	DiskMissing = define(Kind{
		code: "disk-missing", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "A disk is missing: it is unmounted, was emptied, or was left out of the command line.",
		remedy: "Mount it. `ashlar doctor` suggests replacing the disk only if the store can do without it.",
	})
	DiskHung = define(Kind{
		code: "disk-hung", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "A disk has not responded for at least ten seconds.",
		remedy: "Check its connection. The server uses it again when it responds.",
	})
	DiskReadOnly = define(Kind{
		code: "disk-read-only", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "A file system is read-only, usually after an I/O error.",
		remedy: "Unmount it, check it, and mount it again.",
	})
	DiskError = define(Kind{
		code: "disk-error", severity: warning, topic: topicDisks, page: "recover/disk.md",
		cause:  "A disk returns errors, or a server on it has stopped.",
		remedy: "Check its connection and its file system. Replace it only if it is dead.",
	})
	DiskOutOfSpace = define(Kind{
		code: "disk-out-of-space", severity: warning, topic: topicDisks,
		cause:  "A disk is too full for its servers to run.",
		remedy: "Remove the files of other programs, or enlarge it.",
	})
	WrongOwner = define(Kind{
		code: "wrong-owner", severity: warning, topic: topicServer,
		cause:  "The server may not open its files, for example after it was run once as root.",
		remedy: "Make the server's user the owner of the folder again, with `chown -R`.",
	})
	NoAccess = define(Kind{
		code: "no-access", severity: warning, topic: topicServer,
		cause:  "The user who runs `ashlar doctor` may not read the server's folders.",
		remedy: "Run it as root, or as the server's user.",
	})
	FilesDamaged = define(Kind{
		code: "files-damaged", severity: warning, topic: topicMetadata, page: "recover/restore.md",
		cause:  "Files of one server are damaged. The disk works, and the metadata is intact elsewhere.",
		remedy: "A metaserver is rebuilt from its peers by itself. `ashlar rebuild` repairs the other files.",
	})
	NeedsRebuild = define(Kind{
		code: "needs-rebuild", severity: critical, topic: topicMetadata, page: "recover/restore.md", losesData: true,
		cause:  "The metadata is damaged or rolled back, and no quorum of healthy metaservers can replace it.",
		remedy: "Stop the server, and run `ashlar rebuild`. It says beforehand if anything would be lost.",
	})
	MetadataMissing = define(Kind{
		code: "metadata-missing", severity: critical, topic: topicMetadata, page: "recover/restore.md", losesData: true,
		cause:  "No working disk has the metadata.",
		remedy: "Bring its disk back. Otherwise `ashlar rebuild` restores the newest backup from the data disks.",
	})
	QuorumLost = define(Kind{
		code: "quorum-lost", severity: critical, topic: topicMetadata, page: "recover/quorum.md", losesData: true,
		cause:  "The machines or disks of at least half of the voters are gone.",
		remedy: "Bring one of them back. Only if they are lost for good, continue from a surviving metaserver.",
	})
	MetaserverLeftBehind = define(Kind{
		code: "metaserver-left-behind", severity: warning, topic: topicMetadata, page: "recover/machine.md",
		cause:  "A machine runs a new metaserver, but its former metaserver is still a member. That one last ran at another address, for example in a cloned VM.",
		remedy: "Remove the former member.",
	})
	ServerStopped = define(Kind{
		code: "server-stopped", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "A machine is up, but its server does not run.",
		remedy: "Start it. If it has ended with an error, `ashlar doctor` on that machine shows the error.",
	})
	TokenNeeded = define(Kind{
		code: "token-needed", severity: warning, topic: topicServer, page: "operate/large-clusters.md",
		cause:  "A metaserver, blockserver or gateway has no usable certificate, and its join token is missing, expired or refused.",
		remedy: "Create a token for the server's role, and start the server with `--token`.",
	})
	NoLogin = define(Kind{
		code: "no-login", severity: note, topic: topicServer,
		cause:  "`ashlar doctor` has no login, and sees the cluster only as the servers of this machine do.",
		remedy: "Log in, or run it on the machine of a metaserver.",
	})
	ServerWaits = define(Kind{
		code: "server-waits", severity: critical, topic: topicServer,
		cause:  "The server runs and its disks work, but no metaserver responds.",
		remedy: "Wait until the server has started. Its log says what it waits for.",
	})
	ServerIsClone = define(Kind{
		code: "server-is-clone", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "The server was refused, because a second one with the same identity ran elsewhere.",
		remedy: "Keep only one of the two.",
	})
	MachineUnreachable = define(Kind{
		code: "machine-unreachable", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "No port of a machine responds: it is switched off, is disconnected from the network, or has another address.",
		remedy: "Switch it on, and check the network.",
	})
	LeaderUnreachable = define(Kind{
		code: "leader-unreachable", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "The leader does not answer this machine, so the cluster could not be checked.",
		remedy: "Follow the finding, which says whether connections, small packets and large packets pass.",
	})
	LinkBlocked = define(Kind{
		code: "link-blocked", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "A machine is up, but connections to the cluster's ports get no response, or lose large packets.",
		remedy: "Open those ports in the firewalls, in both directions. Give all machines and switch ports the same MTU.",
	})
	LatencyTooHigh = define(Kind{
		code: "latency-too-high", severity: warning, topic: topicServer,
		cause:  "A round trip to another machine takes a second or more, which is too long for Raft's heartbeats and the leader's pings.",
		remedy: "Give the machines a shorter route, or relieve a saturated link.",
	})
	NameUnresolved = define(Kind{
		code: "name-unresolved", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "DNS does not know the name of a machine, or does not respond.",
		remedy: "Repair DNS or /etc/hosts.",
	})
	AddressChanged = define(Kind{
		code: "address-changed", severity: warning, topic: topicServer, page: "recover/machine.md",
		cause:  "A machine has another name or address than the cluster knows.",
		remedy: "Start it with its new `--listen`. If several have moved, give the other machines one of the new addresses with `--join`.",
	})
)
