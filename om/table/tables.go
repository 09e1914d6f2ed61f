package table

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// The tables. The package comment describes their row keys and values.
var (
	Volumes         = rowsOf[ompb.VolumeInfo]('v')
	Buckets         = rowsOf[ompb.BucketInfo]('b')
	S3Names         = Raw{'s'}
	Uploads         = rowsOf[ompb.UploadInfo]('u')
	Completed       = rowsOf[ompb.UploadInfo]('U')
	CompletedByTime = Raw{'T'}
	Parts           = rowsOf[ompb.PartInfo]('p')
	Blocks          = Raw{'B'}
	References      = Raw{'O'}
	Deleted         = rowsOf[ompb.DeletedBlock]('D')
	Containers      = rowsOf[ompb.ContainerInfo]('C')
	Retired         = Raw{'d'}
	Missing         = decodedOf[ompb.SetMissingBlocks]('l')
	BadBlocks       = rowsOf[ompb.SetBadBlocks]('J')
	Nodes           = rowsOf[ompb.NodeInfo]('N')
	IDs             = Raw{'I'}
	Results         = rowsOf[ompb.Response]('R')
	Sessions        = Raw{'S'}
	Cluster         = Raw{'L'}
	Extra           = Raw{'X'}
	TokenKeys       = rowsOf[ompb.SetTokenKeys]('t')
	Documents       = rowsOf[ompb.BucketDocument]('g')
	Users           = rowsOf[ompb.UserInfo]('a')
	UserNames       = Raw{'e'}
	IAM             = rowsOf[ompb.IAMDocument]('i')
	IAMHead         = decodedOf[ompb.IAMHead]('j')
	Markers         = Raw{'z'}
	VersionIDs      = Raw{'n'}
	Events          = rowsOf[ompb.EventInfo]('E')
	Restore         = rowsOf[ompb.RestoreInfo]('A')
	Backup          = rowsOf[ompb.BackupNeeds]('W')
	Check           = rowsOf[ompb.CheckRecord]('K')
	Seeded          = Raw{'o'}
	Usage           = decodedOf[ompb.Usage]('q')
)

// FreedLayouts lists the body rows that have outlived their versions, in rows named by LayoutKey.
var FreedLayouts = rowsOf[ompb.FreedLayout]('F')

// The tables of the history, besides Past below.
var (
	Removals       = rowsOf[ompb.Removal]('H')
	PointsInTime   = Raw{'m'}
	Snapshots      = rowsOf[ompb.SnapshotInfo]('c')
	SettingChanges = rowsOf[ompb.SettingChange]('G')
	Inherited      = Raw{'f'}
	Histories      = decodedOf[ompb.BucketHistory]('Y')
	ClusterHistory = decodedOf[ompb.ClusterHistory]('Z')
)

// The tables of the replication of buckets.
var (
	Targets     = decodedOf[ompb.ReplicationTargets]('x')
	Unsent      = rowsOf[ompb.Unsent]('Q')
	UnsentCount = Raw{'r'}
)

// Keys holds the current version of each key, in rows named by ObjectKey. Versions holds all other
// versions and the delete markers, in rows named by VersionKey. Past holds the past versions, in rows
// named by PastKey. The package comment describes the rows.
var (
	Keys     = KeyTable{Raw{'k'}, objectName}
	Versions = KeyTable{Raw{versionRows}, versionName}
	Past     = KeyTable{Raw{pastRows}, pastName}
)

// The table bytes of Versions and Past.
const (
	versionRows = 'w'
	pastRows    = 'h'
)
