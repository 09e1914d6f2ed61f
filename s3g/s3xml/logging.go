package s3xml

import "encoding/xml"

// BucketLoggingStatus is the body of the logging operations, in requests and responses. Without
// LoggingEnabled, the bucket has no access log.
type BucketLoggingStatus struct {
	XMLName        xml.Name        `xml:"http://s3.amazonaws.com/doc/2006-03-01/ BucketLoggingStatus"`
	LoggingEnabled *LoggingEnabled `xml:"LoggingEnabled"`
}

// LoggingEnabled says where the access log of a bucket goes.
type LoggingEnabled struct {
	TargetBucket string                 `xml:"TargetBucket"`
	Grants       []Grant                `xml:"TargetGrants>Grant,omitempty"`
	TargetPrefix string                 `xml:"TargetPrefix"`
	KeyFormat    *TargetObjectKeyFormat `xml:"TargetObjectKeyFormat"`
}

// TargetObjectKeyFormat is the form of the keys of the log. It contains one of the two elements. Simple is the
// form without folders.
type TargetObjectKeyFormat struct {
	Simple      *struct{}          `xml:"SimplePrefix"`
	Partitioned *PartitionedPrefix `xml:"PartitionedPrefix"`
}

// PartitionedPrefix is the form with folders for account, region, bucket and date.
type PartitionedPrefix struct {
	DateSource string `xml:"PartitionDateSource,omitempty"`
}
