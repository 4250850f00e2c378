package disks

import "path/filepath"

// NoteDamagedTable keeps the disk's metaserver from starting until its folder is gone.
func (d *Disk) NoteDamagedTable(damage error) error {
	d.tableDamage.Store(&damage)
	return d.WriteDamageNote(damage)
}

// WriteDamageNote makes the next start read the whole table of the disk's metaserver.
func (d *Disk) WriteDamageNote(cause error) error {
	note := filepath.Join(d.File(MetaFolder), DamageNote)
	return d.write(Timeout, func() error { return ReplaceAsOwner(d.Path, note, []byte(cause.Error()+"\n")) })
}

// FindTableDamage returns what NoteDamagedTable was told, also if the note could not be written.
func (d *Disk) FindTableDamage() error {
	if damage := d.tableDamage.Load(); damage != nil {
		return *damage
	}
	return nil
}

// RefuseDamagedTable returns what NoteDamagedTable has recorded, until that folder is gone.
func (d *Disk) RefuseDamagedTable() error {
	if damage := d.tableDamage.Load(); damage != nil && Exists(filepath.Join(d.File(MetaFolder), DamageNote)) {
		return *damage
	}
	d.tableDamage.Store(nil)
	return nil
}
