package levels

// bodies3 has the commands of feature level 3: first what has changed in those of level 2, then the new ones.
//
// The release with feature level 3 stores Version, Grant and LifecycleCursor including any unknown fields. So these
// messages must not be filtered, and cannot get new fields.
var bodies3 = bodies2.with(fields{
	// bootstrap
	10: {2: {30: nil, 31: nil, 32: nil, 33: nil, 100: nil, 101: nil}},
	// commit
	13: {
		1: {4: nil, 5: nil}, 4: {2: nil, 3: {2: nil}}, 13: {3: nil, 30: nil}, 15: {2: nil},
		20: {1: {1: {1: nil, 2: nil}}, 2: {1: {1: nil, 2: nil}}, 3: nil}, 21: {1: nil, 2: nil, 3: nil, 30: nil},
		22: {1: nil, 2: nil}, 50: {1: {1: nil, 2: nil, 3: nil}, 2: nil},
		70: {1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: nil, 4: nil}},
	},
	// delete
	14: {1: {4: nil, 5: nil}, 3: {2: {2: nil, 3: {2: nil}}, 30: nil}, 30: nil, 50: nil},
	// create_upload
	15: {1: {4: nil, 5: nil}},
	// append_upload
	16: {1: {4: nil, 5: nil}},
	// abort_upload
	17: {1: {4: nil, 5: nil}},
	// unreference
	18: {1: {1: nil}},
	// register
	20: {5: nil, 50: nil},
	// put_meta_member
	21: {1: {6: nil}},
	// put_settings
	23: {1: {30: nil, 31: nil, 32: nil, 33: nil, 100: nil, 101: nil}, 2: nil},
	// compare_digest
	25: {1: nil},
	// drop
	27: {1: {3: nil}},
	// deleted
	28: {1: {1: {3: nil}, 2: {6: nil, 100: nil}}},
	// reap
	29: {1: nil},
	// lost
	30: {1: {3: nil}},
	// start_generation
	33: {4: nil},
	// inventory_taken
	34: {2: nil},
	// put_bucket
	38: {3: nil, 100: nil, 101: nil, 102: nil},
	// undelete
	39: {1: {4: nil, 5: nil}, 4: nil, 5: {2: nil, 3: {2: nil}}, 30: nil},
	// empty_trash
	40: {1: {3: nil}, 3: {4: nil, 5: {4: nil, 5: nil}}},
	// delete_prefix
	41: {1: {4: nil, 5: nil}},
	// delete_prefix_step
	42: {1: nil},
	// cancel_prefix_job
	43: {1: nil},
	// use_join_token
	61: {4: nil},
	// put_key
	65: {40: nil, 41: nil},
	// rotate_key
	66: {4: nil},
	// copy_page
	70: {1: {4: nil, 5: nil}, 4: {3: nil, 30: nil, 80: nil}},
	// replace_authority
	73: {3: nil},
	// drop_old_authority
	74: {1: nil},
	// copy_prefix
	77: {1: {4: nil, 5: nil}},
	// copy_prefix_step
	78: {1: nil},

	// hold
	90: {1: nil, 2: nil, 3: nil, 4: nil, 5: blocks1, 6: nil, 7: nil, 30: nil, 80: nil},
	// release_hold
	91: {1: nil, 2: nil, 3: nil},
	// begin_backup
	100: {},
	// complete_backup
	101: {1: nil},
	// release_backup
	102: {1: nil},
	// set_redundancy
	110: {1: nil, 2: {1: nil, 2: nil, 3: nil, 4: nil}, 3: nil},
	// import_key
	130: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 40: nil, 41: nil},
	// create_bucket
	140: {1: call3, 2: nil, 3: bucketChange3},
	// update_bucket
	141: {1: call3, 2: nil, 3: bucketChange3, 4: nil},
	// delete_bucket
	142: {1: call3, 2: nil, 3: nil},
	// adopt_bucket
	143: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: bucketSetting3, 4: nil, 5: nil, 6: attributeChange3}},
	// set_attributes
	144: {1: call3, 2: nil, 3: nil, 4: nil, 5: attributeChange3, 30: nil},
	// delete_versions
	155: deleteRequest3,
	// count_usage
	165: {1: nil},
	// set_lock
	185: {1: call3, 2: nil, 3: nil, 4: nil, 5: lockChange3, 6: nil},
	// last_resort
	186: {1: nil},
	// expire
	195: {1: nil, 2: {1: nil, 2: nil, 3: nil}, 3: nil},
	// set_feed_reader
	210: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// trim_feed
	211: {1: nil, 2: nil},
	// put_webhook
	220: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}, 2: nil, 3: nil},
	// remove_webhook
	221: {1: nil},
	// advance_delivery
	222: {1: nil, 2: nil, 3: nil, 4: nil},
	// skip_delivery
	223: {1: nil, 2: nil, 3: nil},
	// import
	230: {1: call3, 2: nil, 3: nil, 4: nil, 5: import3, 6: attributeChange3, 7: lockChange3},
	// create_snapshot
	250: {1: call3, 2: nil, 3: nil, 4: nil},
	// delete_snapshot
	251: {1: call3, 2: nil, 3: nil},
	// trim_past
	252: {1: {1: nil, 2: nil, 3: nil}, 2: {1: nil, 2: nil}},
	// copy_past
	260: {1: call3, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: {1: nil, 2: nil}},
	// run_schedule
	261: {1: nil},
	// add_stripes
	300: {1: {1: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}, 2: nil, 3: nil}},
	// place_pieces
	301: {1: {1: nil, 2: ack3}},
	// seal_stripes
	302: stripeList3,
	// end_stripes
	303: stripeList3,
	// dissolve_stripes
	304: stripeList3,
	// leave_over
	305: {1: nil},
	// convert_step
	310: {1: nil, 2: nil},
})

// These messages are part of several commands.
var (
	ack3             = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 9: nil, 10: nil, 100: nil}
	acl3             = fields{1: {1: nil, 2: nil}}
	attributeChange3 = fields{1: nil, 2: nil, 3: tags3, 4: nil, 5: acl3}
	bucketChange3    = fields{
		1: nil, 2: bucketSetting3, 30: nil, 35: nil, 36: nil, 50: nil, 51: {1: nil, 2: nil, 3: nil},
		60: nil, 85: {1: nil, 2: nil, 3: nil}, 86: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}, 140: nil,
	}
	bucketSetting3 = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: precondition3}
	call3          = call2.with(fields{4: nil, 5: nil})
	deleteRequest3 = fields{1: call3, 2: nil, 3: {1: nil, 2: precondition3, 30: nil}, 30: nil, 50: nil}
	import3        = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: nil, 4: nil}}
	lockChange3    = fields{1: {1: nil, 2: nil, 3: nil}, 2: nil}
	meta3          = fields{1: nil, 2: nil}
	precondition3  = precondition1.with(fields{2: nil, 3: {1: nil, 2: nil, 3: nil}})
	stripeList3    = fields{1: nil}
	tags3          = fields{1: meta3}
)
