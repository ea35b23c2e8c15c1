#!/usr/bin/env bash
# Gets the modules of ~/anode.git as users do. GOPROXY has all other modules.
set -euo pipefail
source .ci/lib.sh
readonly module=github.com/anodekv/anode
export CGO_ENABLED=0 GOFLAGS=-trimpath GOSUMDB=off GIT_ALLOW_PROTOCOL=file

# use installs the command and builds a program, with an empty GOPATH. The program first has only
# the version of anode that client/otel asks for.
use() (
  export GOPATH=~/$1
  mkdir ~/"$1-program" && cd ~/"$1-program"
  exec 2> >(grep -vE '^go: (downloading|added|upgraded|creating) ' >&2)
  go install "$module/cmd/anode@$VERSION"
  prints "^anode $VERSION," "$GOPATH/bin/anode" version
  go mod init example.com/program
  cat >main.go <<END
package main

import (
	"fmt"

	"$module/client"
	anodeotel "$module/client/otel"
)

func main() { fmt.Printf("%T %T", client.Open, anodeotel.New) }
END
  go get "$module/client/otel@$VERSION"
  prints 'client.Client.*TracerProvider' go run .
  go get "$module/client@$VERSION"
  prints 'client.Client.*TracerProvider' go run .
)

say "go install and go get, from git"
GOPRIVATE=$module GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$HOME/anode.git.insteadOf GIT_CONFIG_VALUE_0=https://$module use git

say "go install and go get, from zips"
GOPROXY=file://$HOME/git/pkg/mod/cache/download,$GOPROXY use zip
