package target

// LockObject returns the object with which t is locked. Its name is random, so it identifies the store. The bucket is
// empty unless t is a locked S3 target.
func LockObject(t Target) (bucket, name string) {
	if limited, ok := t.(throttled); ok {
		t = limited.Target
	}
	if s, ok := t.(*store); ok && s.lockName != "" {
		return s.bucket, s.prefix + s.lockName
	}
	return "", ""
}
