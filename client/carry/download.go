package carry

const keepFullCopy = "keep a full copy with `ashlar replicate` or `ashlar export`"

var (
	notInFile = leftOut("a file has no place for that", keepFullCopy)
	ofUpload  = own("an upload of the file makes a new version")
)

// Download describes what `ashlar cp` or `ashlar sync` to a local folder preserves. A property counts as preserved if
// uploading the file again restores it.
var Download = &Path{
	Name: "cp to a folder",
	Version: VersionVerdicts{
		Content:     carried,
		ContentType: carriedOnly("if the file's extension implies it", keepFullCopy),
		Metadata:    carriedOnly("for the type, mode and time of a file", keepFullCopy),
		Checksums:   ofUpload,
		Parts:       ofUpload,
		Tags:        notInFile,
		ACL:         notInFile,
		Owner:       notInFile,
		Retention:   notInFile,
		LegalHold:   notInFile,
		VersionID:   ofUpload,
		Date:        ofUpload,
		Redundancy:  ofUpload,
	},
}
