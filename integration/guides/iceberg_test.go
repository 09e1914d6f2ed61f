package guides

// afterIceberg continues docs/guides/iceberg.md with the requests that PyIceberg sends for a table that was registered
// from a fork: it follows the addresses in the metadata, which lead to the source.
const afterIceberg = `
refused() { if "$@" 2>"$HOME/error"; then exit 1; fi; grep AccessDenied "$HOME/error"; }
file=sales/orders/data/1.parquet
unset AWS_SESSION_TOKEN
AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=secret-password aws s3api put-bucket-policy --bucket warehouse --policy '{
  "Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::000000000000:user/trial"}, "Action": "s3:*",
    "Resource": "arn:aws:s3:::warehouse/*"}}'
read -r AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY <<<"$trial_keys"
refused aws s3api put-object --bucket warehouse --key sales/orders/data/2.parquet
refused aws s3api create-multipart-upload --bucket warehouse --key sales/orders/data/2.parquet
refused aws s3api delete-object --bucket warehouse --key $file
aws s3api delete-objects --bucket warehouse --delete "Objects=[{Key=$file}]" | grep AccessDenied
aws s3 cp s3://warehouse/$file - | grep rows
echo rows | aws s3 cp - s3://trial/copy/data/1.parquet
`
