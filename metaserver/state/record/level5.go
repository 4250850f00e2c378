package record

// bodies5 has the commands of feature level 5 by their numbers in Command. It describes a release,
// so it never changes: a new field or command does not belong here.
//
// The release with feature level 5 stores Version, Grant, LifecycleCursor and PutStandbyKey.row including any unknown
// fields, so these must not be filtered. At this level, a field added to them later must be stored as an unknown field
// would be.
var bodies5 = fields{
	// bootstrap
	10: {1: nil, 2: settings5},
	// open_session
	11: {1: nil},
	// close_session
	12: {1: nil, 2: nil, 3: nil, 4: nil},
	// commit
	13: {
		1: call5, 2: nil, 3: nil, 4: precondition5, 5: nil, 6: meta5, 7: nil, 8: nil, 9: nil, 10: blocks5, 11: nil,
		12: claim5, 13: objectVersion5, 14: nil, 15: {1: nil, 2: nil}, 20: {1: tags5, 2: acl5, 3: nil}, 21: objectVersion5,
		22: {1: nil, 2: nil}, 50: lockChange5, 70: import5, 210: objectVersion5, 290: nil, 340: bornStripe5,
	},
	// delete
	14: deleteRequest5,
	// create_upload
	15: {1: call5, 2: nil, 3: nil, 340: nil},
	// append_upload
	16: {1: call5, 2: nil, 3: nil, 4: blocks5, 5: claim5, 6: nil, 340: bornStripe5},
	// abort_upload
	17: {1: call5, 2: nil},
	// unreference
	18: {1: {1: nil, 2: nil, 3: nil}},
	// copied
	19: {1: blocks5, 2: claim5},
	// register
	20: {1: nil, 2: nil, 3: nil, 4: {1: nil, 2: nil, 3: nil, 4: nil}, 5: nil, 6: nil, 50: nil, 310: nil, 590: nil},
	// put_meta_member
	21: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 310: {1: nil, 2: nil, 3: nil, 4: nil}}},
	// remove_meta_member
	22: {1: nil},
	// put_settings
	23: {1: settings5, 2: nil},
	// mark_digest
	24: {},
	// compare_digest
	25: {1: nil, 2: nil, 3: nil},
	// condemn
	26: {1: nil},
	// drop
	27: {1: nodeBlock5, 620: nil},
	// deleted
	28: {1: {1: nodeBlock5, 2: ack5}},
	// reap
	29: {1: nil, 2: nil},
	// lost
	30: {1: nodeBlock5},
	// remove_node
	31: {1: nil, 2: nil, 3: nil, 4: nil, 615: nil},
	// clean_node
	32: {1: nil, 2: nil, 3: nil},
	// start_generation
	33: {1: nil, 2: nil, 3: nil, 4: nil},
	// inventory_taken
	34: {1: nil, 2: nil},
	// postpone
	35: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}},
	// retry_now
	36: {1: nil, 2: nil, 3: nil},
	// reindex
	37: {1: nil, 2: nil},
	// put_bucket
	38: {
		1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: nil, 4: nil, 5: call5, 100: nil, 101: nil, 102: nil, 340: nil},
		100: nil, 101: nil, 102: nil, 340: nil,
	},
	// undelete
	39: {1: call5, 2: nil, 3: nil, 4: nil, 5: precondition5, 30: nil, 220: nil},
	// empty_trash
	40: {1: {1: nil, 2: nil, 3: nil, 4: nil}, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: call5, 220: nil}, 4: nil, 5: nil},
	// delete_prefix
	41: {1: call5, 2: nil, 3: nil},
	// delete_prefix_step
	42: {1: nil, 2: nil, 3: nil},
	// cancel_prefix_job
	43: {1: nil},
	// change_layout
	45: {1: nil, 2: {1: nil, 2: nil, 3: nil, 4: nil}, 3: nil, 4: nil, 5: nil, 260: nil},
	// set_node_state
	46: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// sweep_step
	47: {1: nil, 2: nil, 3: nil},
	// move_settled
	48: {1: nil},
	// cancel_sweep
	49: {1: nil},
	// tick
	54: {},
	// put_join_token
	60: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// use_join_token
	61: {1: nil, 2: nil, 3: nil, 4: nil},
	// remove_join_token
	62: {1: nil},
	// put_key
	65: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 40: nil, 41: nil, 42: nil, 43: nil},
	// rotate_key
	66: {1: nil, 2: nil, 3: nil, 4: nil},
	// remove_key
	67: {1: nil},
	// note_key_uses
	68: {1: {1: nil, 2: nil}},
	// copy_page
	70: {1: call5, 2: nil, 3: nil, 4: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 30: nil, 80: nil}},
	// revoke_certificate
	72: {1: nil},
	// replace_authority
	73: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// drop_old_authority
	74: {1: nil, 2: nil, 3: nil},
	// put_recovery_key
	75: {1: nil, 2: nil},
	// copy_prefix
	77: {1: call5, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// copy_prefix_step
	78: {1: nil, 2: nil},
	// hold
	90: {1: nil, 2: nil, 3: nil, 4: nil, 5: blocks5, 6: nil, 7: nil, 30: nil, 80: nil},
	// release_hold
	91: {1: nil, 2: nil, 3: nil},
	// begin_backup
	100: {},
	// complete_backup
	101: {1: nil},
	// release_backup
	102: {1: nil},
	// set_redundancy
	110: {1: nil, 2: {1: nil, 2: nil, 3: nil, 4: nil, 310: nil, 340: newBuckets5, 730: nil}, 3: nil},
	// import_key
	130: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 40: nil, 41: nil, 42: nil, 43: nil, 44: nil},
	// create_bucket
	140: {1: call5, 2: nil, 3: bucketChange5},
	// update_bucket
	141: {1: call5, 2: nil, 3: bucketChange5, 4: nil},
	// delete_bucket
	142: {1: call5, 2: nil, 3: nil},
	// adopt_bucket
	143: {1: nil, 2: nil, 3: {1: nil, 2: nil, 3: bucketSetting5, 4: nil, 5: nil, 6: attributeChange5}},
	// set_attributes
	144: {1: call5, 2: nil, 3: nil, 4: nil, 5: attributeChange5, 30: nil},
	// delete_versions
	155: deleteRequest5,
	// count_usage
	165: {1: nil},
	// set_lock
	185: {1: call5, 2: nil, 3: nil, 4: nil, 5: lockChange5, 6: nil},
	// last_resort
	186: {1: nil},
	// expire
	195: {1: nil, 2: {1: nil, 2: nil, 3: nil}, 3: nil},
	// set_feed_reader
	210: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
	// trim_feed
	211: {1: nil, 2: nil},
	// put_webhook
	220: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 290: nil}, 2: nil, 3: nil},
	// remove_webhook
	221: {1: nil},
	// advance_delivery
	222: {1: nil, 2: nil, 3: nil, 4: nil},
	// skip_delivery
	223: {1: nil, 2: nil, 3: nil},
	// import
	230: {1: call5, 2: nil, 3: nil, 4: nil, 5: import5, 6: attributeChange5, 7: lockChange5, 200: nil},
	// create_snapshot
	250: {1: call5, 2: nil, 3: nil, 4: nil},
	// delete_snapshot
	251: {1: call5, 2: nil, 3: nil},
	// trim_past
	252: {1: {1: nil, 2: nil, 3: nil}, 2: {1: nil, 2: nil}},
	// copy_past
	260: {1: call5, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: {1: nil, 2: nil}},
	// run_schedule
	261: {1: nil},
	// add_stripes
	300: {1: {1: recipe5, 2: nil, 3: nil}},
	// place_pieces
	301: {1: {1: nil, 2: ack5}},
	// seal_stripes
	302: stripeList5,
	// end_stripes
	303: stripeList5,
	// dissolve_stripes
	304: stripeList5,
	// leave_over
	305: {1: nil},
	// convert_step
	310: {1: nil, 2: nil},
	// require_encryption
	320: {1: {1: nil, 2: nil, 3: nil}},
	// check_stripes
	340: {1: recipe5},
	// set_new_buckets
	341: newBuckets5,
	// put_standby_key
	400: {1: nil, 2: nil},
	// note_key_export
	401: {1: nil, 760: nil},
	// put_identity
	402: {
		1: {
			1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: meta5, 8: nil, 9: nil, 10: nil, 11: nil, 12: nil, 13: nil,
			14: nil, 20: nil, 21: {1: nil, 2: nil}, 22: nil, 23: nil, 30: nil, 31: nil,
			32: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}, 40: {1: nil, 2: nil, 3: nil}, 50: nil, 51: nil,
			60: {1: nil, 2: nil, 3: nil}, 61: nil, 62: nil, 63: nil,
			70:  {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 9: nil, 10: nil, 11: nil, 12: nil, 13: nil},
			800: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil},
		}, 2: nil, 3: nil, 680: nil,
	},
	// remove_identity
	403: {1: nil, 2: nil, 3: nil},
	// end_sessions
	404: {1: nil},
	// begin_epoch
	405: {1: nil},
	// sign_in
	406: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// set_identity_settings
	407: {1: nil},
	// set_key
	408: {1: nil, 2: nil, 680: nil},
	// fork_bucket
	470: {1: call5, 2: nil, 3: nil, 4: nil, 5: nil, 680: nil, 681: nil, 682: bucketSetting5},
	// count_owners
	800: {1: nil},
}

// These messages are part of several commands.
var (
	ack5             = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 9: nil, 10: nil, 100: nil, 720: nil}
	acl5             = fields{1: {1: nil, 2: nil}}
	attributeChange5 = fields{1: nil, 2: nil, 3: tags5, 4: nil, 5: acl5}
	blocks5          = fields{1: nil, 2: nil, 3: nil}
	bornStripe5      = fields{1: recipe5, 2: claim5, 720: nil}
	bucketChange5    = fields{
		1: nil, 2: bucketSetting5, 30: nil, 35: nil, 36: nil, 50: nil, 51: {1: nil, 2: nil, 3: nil}, 60: nil,
		85: {1: nil, 2: nil, 3: nil}, 86: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}, 140: nil, 450: nil, 480: {1: nil, 2: nil}, 731: nil,
	}
	bucketSetting5 = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: precondition5}
	call5          = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 10: nil, 11: nil}
	claim5         = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 8: nil, 340: nil, 720: nil}
	deleteRequest5 = fields{1: call5, 2: nil, 3: {1: nil, 2: precondition5, 30: nil}, 30: nil, 50: nil}
	import5        = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: {1: nil, 2: nil, 3: nil, 4: nil}}
	lockChange5    = fields{1: {1: nil, 2: nil, 3: nil}, 2: nil}
	meta5          = fields{1: nil, 2: nil}
	newBuckets5    = fields{1: nil, 2: nil}
	nodeBlock5     = fields{1: nil, 2: nil, 3: nil}
	objectVersion5 = fields{1: nil, 2: nil, 3: nil, 30: nil}
	precondition5  = fields{1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil}}
	recipe5        = fields{1: nil, 2: nil, 3: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}}
	settings5      = fields{
		1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 15: nil, 20: nil, 21: nil,
		22: nil, 30: nil, 31: nil, 32: nil, 33: nil, 100: nil, 101: nil, 420: nil, 730: nil,
	}
	stripeList5 = fields{1: nil}
	tags5       = fields{1: meta5}
)
