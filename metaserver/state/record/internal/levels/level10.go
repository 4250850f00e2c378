package levels

// bodies10 has the commands of feature level 10: first what has changed in those of level 9, then the new ones.
var bodies10 = bodies9.with(fields{
	// commit
	13: {70: {1192: nil}},
	// remove_node
	31: {1340: nil},
	// put_key
	65: {1330: nil},
	// rotate_key
	66: {1310: nil},
	// import_key
	130: {1330: nil},
	// create_bucket
	140: {4: nil},
	// put_webhook
	220: {1330: {1: nil, 2: nil}},
	// import
	230: {5: {1192: nil}},
	// copy_past
	260: {7: {1400: nil, 1401: nil}},
	// put_identity
	402: {1: {20: {1330: nil, 1331: nil}}, 1330: nil, 1331: nil, 1332: nil},
	// remove_identity
	403: {1330: nil},

	// bind_key
	1330: {1: nil, 2: nil},
	// change_mirror
	1360: {1: nil, 2: nil, 3: nil, 4: nil},
	// undo
	1400: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 10: nil, 11: nil}, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: {1: nil, 2: nil, 1400: nil, 1401: nil}},
})
