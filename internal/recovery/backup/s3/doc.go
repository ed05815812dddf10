// Package s3 stores backups and archives in Amazon S3 or a compatible object store. It implements
// backup.Folder using the minio-go library.
//
//	dir, err := s3.Open(ctx, "s3://my-bucket/vegadb/monday")
//	manifest, err := backup.Take(ctx, client, dir, backup.Options{})
//
// # Configuration
//
// The package is configured through the standard AWS environment variables:
//
//	AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL  the endpoint, for stores other than Amazon S3
//	AWS_REGION, AWS_DEFAULT_REGION         the region; by default, it is queried from the store
//	AWS_CA_BUNDLE                          CA certificates to trust instead of the system's
//
// Credentials are taken from the first of these sources that provides them:
//
//   - AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
//   - The profile named by AWS_PROFILE in ~/.aws/credentials.
//   - The IAM role of the pod, task or machine, unless AWS_PROFILE is set.
//
// If that source cannot renew its keys, they stay in use until they expire.
//
// # Requirements
//
// Reads and listings must reflect every completed write, and a multipart upload must not become
// visible until it is complete. The package does not depend on listing order, conditional writes or
// the store's checksums, because stores differ in those areas (see docs/design/recovery.md).
//
// # Limits
//
// An upload uses up to 24 MiB of memory, and a download up to 8 MiB. The maximum file size is 156
// GiB. A request times out after one minute without progress, and temporary errors are retried for
// one minute. An endpoint that has never replied is given up after a few seconds.
package s3
