package levels

// bodies5 has the commands of feature level 5: first what has changed in those of level 4, then the new ones.
//
// The release with feature level 5 stores Version, Grant, LifecycleCursor and PutStandbyKey.row including any unknown
// fields, so these must not be filtered. At this level, a field added to them later must be stored as an unknown field
// would be.
var bodies5 = bodies4.with(fields{
	// bootstrap
	10: {2: {730: nil}},
	// commit
	13: {12: {720: nil}, 340: {2: {720: nil}, 720: nil}},
	// append_upload
	16: {5: {720: nil}, 340: {2: {720: nil}, 720: nil}},
	// copied
	19: {2: {720: nil}},
	// register
	20: {590: nil},
	// put_meta_member
	21: {1: {310: {3: nil, 4: nil}}},
	// put_settings
	23: {1: {730: nil}},
	// drop
	27: {620: nil},
	// deleted
	28: {1: {2: {720: nil}}},
	// remove_node
	31: {615: nil},
	// set_redundancy
	110: {2: {730: nil}},
	// create_bucket
	140: {3: {731: nil}},
	// update_bucket
	141: {3: {731: nil}},
	// place_pieces
	301: {1: {2: {720: nil}}},
	// note_key_export
	401: {760: nil},
	// put_identity
	402: {1: {800: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}, 680: nil},
	// set_key
	408: {680: nil},
	// fork_bucket
	470: {680: nil, 681: nil, 682: {1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil}}}},

	// count_owners
	800: {1: nil},
})
