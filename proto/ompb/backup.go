package ompb

// BackupNode is the id of the datanode that stands for the backup while a store is restored.
const BackupNode = "backup"

// BackupJob is the name of the job lease of the backup.
const BackupJob = "backup"

// InBackup reports whether the blocks of the container are only in the backup from which the store is restored.
func (c *ContainerInfo) InBackup() bool { return len(c.GetNodes()) == 1 && c.Nodes[0] == BackupNode }
