package advice

// These are about folders beside those that a server uses.
var (
	OtherStore = define(Kind{
		code: "other-store", severity: warning, topic: topicServer, page: "reference/servers.md#empty-folders",
		cause:  "A new, empty store was created at the address of another store, whose folders still exist. A folder's name may be mistyped.",
		remedy: "Start the server with the right folders. If you want the new store, delete the file that the finding names.",
	})
	FilesSetAside = define(Kind{
		code: "files-set-aside", severity: note, topic: topicDisks,
		cause:  "Ashlar has renamed old blocks or metadata instead of deleting them, and they take space. It is a warning if the disk is full.",
		remedy: "Delete them when the finding says that it is safe.",
	})
)
