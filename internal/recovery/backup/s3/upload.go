package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"

	"github.com/minio/minio-go/v7"
)

const (
	// partBytes is the size of each part of a multipart upload. S3 allows up to 10,000 parts.
	partBytes = 16 << 20
	// smallBytes is the size below which an object is uploaded in a single request.
	smallBytes = 5 << 20
)

// errAbandoned aborts an upload after the writer has failed. The writer's own error cannot be used,
// because it might be io.EOF, which would look like the end of the file.
var errAbandoned = errors.New("the upload was abandoned")

// Put streams the output of write to the store through a pipe. If write fails, the upload is
// aborted and no object is created.
func (f folder) Put(name string, write func(io.Writer) error) error {
	in, out := io.Pipe()
	uploaded := make(chan error, 1)
	go func() {
		err := f.upload(f.prefix+name, in)
		in.CloseWithError(err) // unblocks write with the error
		uploaded <- err
	}()
	if err := write(out); err != nil {
		out.CloseWithError(errAbandoned)
		<-uploaded
		return err
	}
	out.Close()
	return <-uploaded
}

// upload stores the contents of in as an object. An object smaller than smallBytes is sent in a
// single request and uses no more memory than its size. Larger objects use a multipart upload.
//
// Every request carries an MD5 sum, which the store verifies. Signing each chunk with SHA-256, which
// is the default without TLS, would only slow the upload down.
func (f folder) upload(key string, in io.Reader) error {
	var head bytes.Buffer
	size, err := io.CopyN(&head, in, smallBytes)
	if err == nil {
		return f.uploadLarge(key, io.MultiReader(&head, in))
	}
	if err != io.EOF {
		return err
	}
	options := minio.PutObjectOptions{SendContentMd5: true, DisableContentSha256: true}
	return f.retry(func() error {
		_, err := f.client.PutObject(f.ctx, f.bucket, key, bytes.NewReader(head.Bytes()), size, options)
		return err
	})
}

// uploadLarge performs a multipart upload. PutObject cannot be left to do that, because it uses no
// parts at Google's endpoint, and aborts the whole upload when one part fails for a few seconds.
func (f folder) uploadLarge(key string, in io.Reader) (err error) {
	core := minio.Core{Client: f.client}
	var id string
	err = f.retry(func() (err error) {
		id, err = core.NewMultipartUpload(f.ctx, f.bucket, key, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = core.AbortMultipartUpload(f.ctx, f.bucket, key, id) // a lifecycle rule is the backstop
		}
	}()
	f.retryFor = retryTimeout // even a caller that retries would lose the parts so far
	var parts []minio.CompletePart
	buffer := make([]byte, partBytes)
	for {
		n, err := io.ReadFull(in, buffer)
		if err == io.EOF {
			break
		}
		if err != nil && err != io.ErrUnexpectedEOF {
			return err
		}
		part, err := f.uploadPart(key, id, len(parts)+1, buffer[:n])
		if err != nil {
			return err
		}
		parts = append(parts, part)
	}
	return f.retry(func() error {
		_, err := core.CompleteMultipartUpload(f.ctx, f.bucket, key, id, parts, minio.PutObjectOptions{})
		return err
	})
}

func (f folder) uploadPart(key, id string, number int, data []byte) (minio.CompletePart, error) {
	sum := md5.Sum(data)
	options := minio.PutObjectPartOptions{
		Md5Base64: base64.StdEncoding.EncodeToString(sum[:]), DisableContentSha256: true,
	}
	var stored minio.ObjectPart
	err := f.retry(func() (err error) {
		stored, err = minio.Core{Client: f.client}.PutObjectPart(
			f.ctx, f.bucket, key, id, number, bytes.NewReader(data), int64(len(data)), options)
		return err
	})
	return minio.CompletePart{PartNumber: number, ETag: stored.ETag}, err
}
