package website

import (
	"path"
	"strings"
)

// assetTypes maps file extensions to content types. It deliberately omits types in which a browser runs scripts.
var assetTypes = map[string]string{
	".woff": "font/woff", ".woff2": "font/woff2", ".ttf": "font/ttf", ".otf": "font/otf", ".ttc": "font/collection",
	".eot": "application/vnd.ms-fontobject", ".webmanifest": "application/manifest+json", ".map": "application/json",
	".jsonld": "application/ld+json", ".geojson": "application/geo+json", ".md": "text/markdown; charset=utf-8",
	".m3u8": "application/vnd.apple.mpegurl", ".m4v": "video/mp4", ".mov": "video/quicktime", ".aac": "audio/aac",
	".heic": "image/heic", ".jxl": "image/jxl", ".glb": "model/gltf-binary", ".gltf": "model/gltf+json",
	".mkv": "video/x-matroska", ".avi": "video/x-msvideo", ".mpg": "video/mpeg", ".mpeg": "video/mpeg", ".epub": "application/epub+zip",
	".tar": "application/x-tar", ".7z": "application/x-7z-compressed", ".xz": "application/x-xz", ".zst": "application/zstd",
	".odt": "application/vnd.oasis.opendocument.text", ".ods": "application/vnd.oasis.opendocument.spreadsheet",
	".odp": "application/vnd.oasis.opendocument.presentation", ".tsv": "text/tab-separated-values; charset=utf-8",
}

// AssetType returns the content type of a font, a video, an archive or a similar file by the end of its name, or "".
// Package mime knows these only from the system's files, which a container image lacks.
func AssetType(name string) string { return assetTypes[strings.ToLower(path.Ext(name))] }
