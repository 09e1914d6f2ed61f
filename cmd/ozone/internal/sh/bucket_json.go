package sh

import (
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// bucketJSON uses Ozone's field names.
type bucketJSON struct {
	Metadata          map[string]string    `json:"metadata"`
	VolumeName        string               `json:"volumeName"`
	Name              string               `json:"name"`
	StorageType       string               `json:"storageType"`
	Versioning        bool                 `json:"versioning"`
	CreationTime      cli.Time             `json:"creationTime"`
	ModificationTime  cli.Time             `json:"modificationTime"`
	UsedBytes         uint64               `json:"usedBytes"`
	UsedNamespace     uint64               `json:"usedNamespace"`
	QuotaInBytes      int64                `json:"quotaInBytes"`
	QuotaInNamespace  int64                `json:"quotaInNamespace"`
	BucketLayout      string               `json:"bucketLayout"`
	Owner             string               `json:"owner"`
	ReplicationConfig *cli.ReplicationJSON `json:"replicationConfig,omitempty"`
	Link              bool                 `json:"link"`
	S3                bool                 `json:"s3"` // not in Ozone: S3 clients can use the bucket
	SourceVolume      string               `json:"sourceVolume,omitempty"`
	SourceBucket      string               `json:"sourceBucket,omitempty"`
	S3Name            string               `json:"s3Name,omitempty"` // not in Ozone: set if it differs from Name
	History           *historyJSON         `json:"history,omitempty"`
}

// bucketJSONIn shows a bucket with the name that it has in the volume that the user named, which may be s3v.
func bucketJSONIn(volume string, b client.Bucket) bucketJSON {
	j := bucketJSONOf(b)
	if b.LinkSource == "" {
		return j
	}
	// A linked bucket has two names: b.Name in S3, and b.LinkSource in its own volume.
	if volume == cli.S3Volume {
		j.VolumeName = volume
		j.SourceVolume = b.Volume
		j.SourceBucket = b.LinkSource
	} else {
		j.Name = b.LinkSource
		j.S3Name = b.Name
	}
	return j
}

func bucketJSONOf(b client.Bucket) bucketJSON {
	return bucketJSON{
		Metadata: map[string]string{}, VolumeName: b.Volume, Name: b.Name, StorageType: "DISK",
		CreationTime: cli.Time(b.Created), ModificationTime: cli.Time(b.Modified),
		UsedBytes: b.Usage.Bytes, UsedNamespace: b.Usage.Objects,
		QuotaInBytes: cli.QuotaJSON(b.Usage.QuotaBytes), QuotaInNamespace: cli.QuotaJSON(b.Usage.QuotaObjects),
		BucketLayout: "OBJECT_STORE",
		Owner:        b.Owner, ReplicationConfig: cli.NewReplicationJSON(b.Replication, b.Scheme), S3: b.S3,
		Versioning: b.Versioning == "Enabled", History: historyJSONOf(b),
	}
}

// historyJSON is the history of a bucket, which Ozone does not have.
type historyJSON struct {
	UndoWindow      string   `json:"undoWindow"`
	OldestTime      cli.Time `json:"oldestTime,omitzero"`
	PastVersions    uint64   `json:"pastVersions"`
	PastBytes       uint64   `json:"pastBytes"`
	Snapshots       int      `json:"snapshots"`
	HourlySnapshots uint32   `json:"hourlySnapshots,omitempty"`
	DailySnapshots  uint32   `json:"dailySnapshots,omitempty"`
	ForkedFrom      string   `json:"forkedFrom,omitempty"`
	ExpirationTime  cli.Time `json:"expirationTime,omitzero"`
	Copying         bool     `json:"copying,omitempty"`
	DeletionTime    cli.Time `json:"deletionTime,omitzero"`
	DeletedBy       string   `json:"deletedBy,omitempty"`
	ID              uint64   `json:"id,omitempty"` // of a deleted bucket
}

func historyJSONOf(b client.Bucket) *historyJSON {
	h := b.History
	if h == nil {
		return nil
	}
	out := &historyJSON{
		UndoWindow:      windowText(h.Window),
		OldestTime:      cli.Time(h.Oldest),
		PastVersions:    h.Objects,
		PastBytes:       h.Bytes,
		Snapshots:       h.Snapshots,
		HourlySnapshots: h.Schedule.Hourly,
		DailySnapshots:  h.Schedule.Daily,
		ForkedFrom:      h.ForkedFrom,
		ExpirationTime:  cli.Time(h.Expires),
		Copying:         b.Copying,
	}
	if !h.Deleted.IsZero() { // a deleted bucket also shows its id, for "undelete --id"
		out.DeletionTime = cli.Time(h.Deleted)
		out.DeletedBy = h.DeletedBy
		out.ID = b.ID
	}
	return out
}
