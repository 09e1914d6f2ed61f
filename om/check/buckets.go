// Buckets, their histories, and the counters of both.

package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// amount is the value of a counter. For a volume, objects is the number of its buckets.
type amount struct{ objects, bytes int64 }

func (a amount) plus(b amount) amount { return amount{a.objects + b.objects, a.bytes + b.bytes} }

// bucket is what a pass remembers of a bucket.
type bucket struct {
	volume, owner     string
	deleted           bool
	used              amount
	metadata          int64  // bytes
	recordedSnapshots uint32 // according to the row of its history
	foundSnapshots    uint32
}

// loadBuckets collects the existing and the deleted buckets, before any other row is checked. It skips rows that cannot
// be decoded, because the later scan of all rows reports them.
func (p *pass) loadBuckets() {
	add := func(b *ompb.BucketInfo, deleted bool) {
		path := "/" + b.Volume + "/" + b.Name
		if b.S3 { // findings use the path that users know
			path = "/s3v/" + b.S3Name()
		}
		isDuplicateID := p.buckets[b.Id] != nil
		if isDuplicateID || b.Id >= nextID(p.rows, "bucket") {
			p.invalid(path, "a bucket has the id %d, which the metadata server has not given to it", b.Id)
		}
		p.buckets[b.Id] = &bucket{volume: b.Volume, owner: b.Owner, deleted: deleted}
		p.names[b.Id] = path
	}
	decode := func(value []byte, into proto.Message) bool {
		return len(value) > 0 && proto.Unmarshal(withoutFormatByte(value), into) == nil
	}
	for _, value := range p.rows.StoredRows([]byte{bucketTable}, nil) {
		if b := (&ompb.BucketInfo{}); decode(value, b) {
			add(b, false /* deleted */)
		}
	}
	// A deleted bucket is kept in the row of its history.
	for _, value := range p.rows.StoredRows([]byte{historyTable}, nil) {
		if h := (&ompb.BucketHistory{}); decode(value, h) && h.Deleted != nil {
			add(h.Deleted, true /* deleted */)
		}
	}
}

// addUsage adds a version or an upload to the usage of its bucket. If the bucket does not exist, it reports the object.
func (p *pass) addUsage(bucketID uint64, used amount, metadataBytes uint64, objectName func() string) {
	bucket := p.buckets[bucketID]
	if bucket == nil || bucket.deleted {
		p.reportMissingRow(objectName(), "the bucket of an object does not exist")
		return
	}
	bucket.used = bucket.used.plus(used)
	bucket.metadata += int64(metadataBytes)
}

// metadataCounter returns the key under which the check tracks the size of the metadata in a row of usageTable. The row
// holds two counters, and its own key stands for the counter of objects. ompb.CounterMend uses the same prefix "m".
func metadataCounter(row []byte) []byte { return rowKey(usageTable, []byte{'m'}, row) }

func (p *pass) addToCounter(counter []byte, a amount) {
	p.counted[string(counter)] = p.counted[string(counter)].plus(a)
}

// checkBucket checks the row of a bucket, and the other rows that the bucket depends on. The expect calls only record
// which rows must exist; missing rows are reported after the scan.
func (p *pass) checkBucket(row, value []byte) error {
	var info ompb.BucketInfo
	if err := proto.Unmarshal(value, &info); err != nil {
		return err
	}
	bucketName := func() string { return p.names.bucket(info.Id) }
	if wantRow := info.Volume + "\x00" + info.Name; string(row) != wantRow {
		p.invalid(bucketName(), "a bucket is in the row %q", row)
	}

	if info.S3 {
		// The index of S3 names must point to the bucket. A missing entry can be rebuilt from this row.
		indexKey := rowKey(s3NameTable, []byte(info.S3Name()))
		wantValue := info.S3Target()
		p.expectRow(indexKey, wantValue, bucketName, row /* to rebuild from */)
	}

	volumeKey := rowKey(volumeTable, []byte(info.Volume))
	p.addToCounter(volumeKey, amount{objects: 1}) // the "objects" of a volume are its buckets
	// An expect call pairs rows one to one. A volume has any number of buckets, so it is looked up directly.
	if p.rows.StoredRow(volumeKey) == nil {
		p.reportMissingRow(bucketName(), "the volume of a bucket does not exist")
	}

	p.expectSourcePin(&info, bucketName) // the source of a fork must still keep (pin) the forked versions
	p.expectDocuments(&info)             // such as the bucket's policy
	return nil
}

// expectSourcePin has the scan verify that the source of a fork still keeps the forked versions. A fork is a copy of
// another bucket as of some raft index. The source's history must have a pin at that index, which stops the versions
// from expiring. forkName supplies the name for a finding.
func (p *pass) expectSourcePin(bucket *ompb.BucketInfo, forkName func() string) {
	sourceID := bucket.Fork.GetSourceId()
	hasSource := p.rows.StoredRow(rowKey(historyTable, numberBytes(sourceID))) != nil
	if !hasSource {
		// An ordinary bucket never had a source. A fork loses its source if that was empty and has been deleted.
		return
	}
	p.expectPin(sourceID, bucket.Fork.GetSourceIndex(), forkName)
}

// expectPin records that the history of a bucket must have a pin at a raft index. The pin keeps the versions that
// existed at that index. neededBy names the snapshot or fork that relies on the pin.
func (p *pass) expectPin(bucketID, raftIndex uint64, neededBy func() string) {
	historyKey := rowKey(historyTable, numberBytes(bucketID))
	p.ledger.addExpected(historyTable, historyKey, numberBytes(raftIndex), neededBy, nil /* sourceRow */)
}

// expectDocuments records that each document that a bucket lists, such as its policy, must have a row.
func (p *pass) expectDocuments(bucket *ompb.BucketInfo) {
	bucketName := func() string { return p.names.bucket(bucket.Id) }
	for kind := range bucket.Documents {
		p.expectRowExists(rowKey(documentTable, numberBytes(bucket.Id), []byte(kind)), bucketName)
	}
}

// checkHistory checks the row that describes a bucket's history of past versions. It notes the row's counters and pins,
// which are compared with the other tables after the scan.
func (p *pass) checkHistory(row, value []byte) error {
	var history ompb.BucketHistory
	if err := proto.Unmarshal(value, &history); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	bucketID := number(row)
	bucketName := p.names.bucket(bucketID)
	historyKey := rowKey(historyTable, row)

	p.recorded[string(historyKey)] = amount{objects: int64(history.Objects), bytes: int64(history.Bytes)}
	if bucket := p.buckets[bucketID]; bucket != nil {
		bucket.recordedSnapshots += history.Snapshots
	} else {
		p.reportMissingRow(bucketName, "the bucket of a history does not exist")
	}

	// A pin is a raft index whose versions must be kept. Snapshots and forks enter their pins in the ledger as
	// expected, so a pin that belongs to neither is left over after the scan, and reported.
	for _, pin := range history.Pins {
		p.ledger.addFoundWithName(historyTable, historyKey, numberBytes(pin), func() string { return bucketName })
	}

	if history.Deleted != nil { // a deleted bucket is kept in this row, and still owns documents such as its policy
		p.expectDocuments(history.Deleted)
	}
	return nil
}

// checkSnapshot counts a snapshot towards its bucket, and records that the bucket's history must have a pin for it. The
// pin is what keeps the snapshot's versions from expiring. The count and the pin are verified after the scan.
func (p *pass) checkSnapshot(row, value []byte) error {
	var snapshot ompb.SnapshotInfo
	if err := proto.Unmarshal(value, &snapshot); err != nil || len(row) < idSize {
		return cmp.Or(err, errMalformed)
	}
	bucketID := number(row[:idSize])

	if bucket := p.buckets[bucketID]; bucket != nil {
		bucket.foundSnapshots++
	}
	name := func() string { return fmt.Sprintf("%s (snapshot %s)", p.names.bucket(bucketID), snapshot.Name) }
	p.expectPin(bucketID, snapshot.Index, name)
	return nil
}

// checkSettingChange checks the record of a change to a setting. The record must contain the setting's earlier value,
// and must be stored under the raft log position of the change. Its bucket need not exist any more, because these
// records expire only by age.
func (p *pass) checkSettingChange(row, value []byte) error {
	bucketID, setting, position, err := splitName(row, positionSize)
	if err != nil {
		return err
	}
	var change ompb.SettingChange
	if err := proto.Unmarshal(value, &change); err != nil {
		return err
	}

	isInWrongRow := !slices.Equal(change.By.GetPosition(), position)
	if lacksEarlierValue(&change, bucketID, string(setting)) || isInWrongRow {
		p.invalid(p.names.bucket(bucketID),
			"a change of the setting %q has no earlier value, or is in another row", setting)
	}
	return nil
}

// lacksEarlierValue reports whether the record of a change should contain the setting's earlier value, but does not.
func lacksEarlierValue(change *ompb.SettingChange, bucketID uint64, setting string) bool {
	switch {
	case setting == "creation":
		return false // nothing precedes the creation of a bucket
	case strings.HasPrefix(setting, "revoked "):
		return false // a leftover of a revocation by rc.2, which nothing uses and which stays until it expires
	case bucketID == 0 && change.Iam != nil:
		return false // users and policies belong to no bucket, and have their earlier value in change.Iam
	}
	return change.Before.GetValue() == nil
}

// noteVolumeCounter notes how many buckets a volume has according to its row. After the scan, that number is compared
// with the buckets that were found. If the row is damaged, the comparison uses whatever could be decoded.
func (p *pass) noteVolumeCounter(key, value []byte) error {
	var volume ompb.VolumeInfo
	err := proto.Unmarshal(value, &volume)
	p.recorded[string(key)] = amount{objects: int64(volume.Buckets)}
	return err
}

// noteUsageCounters notes the stored usage of a bucket, a volume or a user. After the scan, the usage is compared with
// the objects that were found. If the row is damaged, the comparison uses whatever could be decoded.
func (p *pass) noteUsageCounters(key, value []byte) error {
	var usage ompb.Usage
	err := proto.Unmarshal(value, &usage)
	p.recorded[string(key)] = amount{objects: int64(usage.Objects), bytes: int64(usage.Bytes)}

	// The size of the metadata is stored in the same row, but is compared and corrected separately. So it goes into
	// p.recorded under a made-up key.
	keyInTable := key[1:] // without the byte that names the table
	p.recorded[string(metadataCounter(keyInTable))] = amount{bytes: int64(usage.MetadataBytes)}
	return err
}

// checkSnapshotCounts reports each bucket whose history states another number of snapshots than the pass has found.
func (p *pass) checkSnapshotCounts() {
	for id, b := range p.buckets {
		if difference := int32(b.recordedSnapshots - b.foundSnapshots); difference != 0 {
			p.invalid(p.names.bucket(id), "the number of snapshots in the history is off by %d", difference)
		}
	}
}

// tallyUsage adds what the pass has found in each bucket to the totals of the bucket, its volume and its owner.
func (p *pass) tallyUsage() {
	for id, b := range p.buckets {
		// The first letter of a row's key in the usage table says what kind of total the row holds.
		bucketRow := "b" + string(numberBytes(id))
		volumeRow := "v" + b.volume
		ownerRow := "u" + b.owner
		for _, row := range []string{bucketRow, volumeRow, ownerRow} {
			p.addToCounter(rowKey(usageTable, []byte(row)), b.used)
			p.addToCounter(metadataCounter([]byte(row)), amount{bytes: b.metadata})
		}
	}
}

// compareCounters reports each counter whose recorded value differs from what the pass has counted, and plans the
// correction. After a finding that cannot be mended, no correction is planned: rows may have been lost, and then the
// recorded value is the right one.
func (p *pass) compareCounters() {
	rowsMayBeLost := slices.ContainsFunc(p.list, func(f *ompb.Finding) bool { return !p.mendable[f] })
	for _, key := range p.counterKeys() {
		counted := p.counted[key]
		recorded := p.recorded[key]
		if counted == recorded {
			continue
		}
		description, correction := p.describeCounter(key)
		finding := p.add(ompb.Finding_ERROR, KindCounter, "%s is recorded as %d with %d bytes, but is %d with %d bytes",
			description, recorded.objects, recorded.bytes, counted.objects, counted.bytes)
		if rowsMayBeLost {
			continue
		}
		correction.Objects = counted.objects - recorded.objects
		correction.Bytes = counted.bytes - recorded.bytes
		p.mend.Counters = append(p.mend.Counters, correction)
		p.mendable[finding] = true
	}
}

// counterKeys returns the sorted keys of all counters that are recorded, counted, or both.
func (p *pass) counterKeys() []string {
	keys := slices.Collect(maps.Keys(p.recorded))
	keys = slices.AppendSeq(keys, maps.Keys(p.counted))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// describeCounter returns a readable name for the counter with the given row key. It also returns a correction that
// addresses the counter; the caller fills in the amounts.
func (p *pass) describeCounter(key string) (string, *ompb.CounterMend) {
	table := key[0]
	keyInTable := key[1:]
	switch table {
	case volumeTable:
		volume := keyInTable
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_Volume{Volume: volume}}
		return "the number of buckets in /" + volume, correction
	case historyTable:
		bucketID := number([]byte(keyInTable))
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_History{History: bucketID}}
		return "the number of soft-deleted objects in " + p.names.bucket(bucketID), correction
	default: // usageTable
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_Usage{Usage: []byte(keyInTable)}}
		return p.usageCounterName(keyInTable), correction
	}
}

// usageCounterName returns a readable name for a counter in usageTable. The key has one of these forms:
//
//	"b" + bucket id    the objects in a bucket
//	"v" + volume       the objects in a volume
//	"u" + user         the objects of a user
//	"m" + any of these the size of the metadata of those objects
func (p *pass) usageCounterName(key string) string {
	if objectsKey, ok := strings.CutPrefix(key, "m"); ok {
		// "the number of objects in /x" becomes "the metadata of objects in /x".
		return strings.Replace(p.usageCounterName(objectsKey), "number", "metadata", 1)
	}
	if bucketID, ok := strings.CutPrefix(key, "b"); ok && len(bucketID) == idSize {
		return "the number of objects in " + p.names.bucket(number([]byte(bucketID)))
	}
	if volume, ok := strings.CutPrefix(key, "v"); ok {
		return "the number of objects in /" + volume
	}
	user := key[min(1, len(key)):] // a damaged key may be empty
	return fmt.Sprintf("the number of objects of the user %q", user)
}
