# shellcheck shell=bash
# Sourced by .ci/steps. Lets an ordinary user run Cargo on the same build as root, so that nothing is built twice.

user=highwater-ci
user_home=$HIGHWATER_CI_CACHE/home
id $user >/dev/null 2>&1 || useradd --system --no-create-home --home-dir "$user_home" --shell /usr/sbin/nologin $user
# Java takes the home from this entry and not from HOME, and an earlier run may have had another cache.
[ "$(getent passwd $user | cut -d: -f6)" = "$user_home" ] || usermod --home "$user_home" $user ||
  echo "While a run with another cache goes on, Maven keeps its downloads in that one." >&2

# The path of the downloaded crates is part of a build, so both use the user's. Root's settings name the registry.
mkdir -p "$user_home/.cargo" "$CARGO_TARGET_DIR"
settings=${CARGO_HOME:-${HOME:-/root}/.cargo}/config.toml
export CARGO_HOME=$user_home/.cargo
rm -f "$CARGO_HOME/config.toml"
[ ! -e "$settings" ] || cp "$settings" "$CARGO_HOME"

# rustup keeps the compiler below root's home. Then the user gets a copy.
toolchain=$(rustc --print sysroot)
if ! runuser -u $user -- test -x "$toolchain/bin/cargo"; then
  original=$toolchain
  toolchain=$HIGHWATER_CI_CACHE/rust
  if [ "$(cat "$toolchain/version" 2>/dev/null)" != "$(rustc -vV)" ]; then
    rm -rf "$toolchain"
    mkdir "$toolchain"
    cp -R "$original"/{bin,lib} "$toolchain"
    rustc -vV >"$toolchain/version"
  fi
fi

# Debian's own Python, Java and Maven are too old, so the user gets root's, wherever they are installed.
user_path=$toolchain/bin
for program in "$(python3 -c 'import sys; print(sys.executable)' 2>/dev/null)" "$(command -v java)" "$(command -v mvn)"; do
  [ -n "$program" ] || continue
  program=$(realpath "$program")
  if runuser -u $user -- test -x "$program"; then user_path+=:${program%/*}; fi
done
user_path+=:/usr/local/bin:/usr/bin:/bin

# Runs a command as the user, who first gets what root has added to the unoptimised build and to the crates.
as_user() {
  chown $user: "$CARGO_TARGET_DIR"
  find "$user_home" "$CARGO_TARGET_DIR" -path "$CARGO_TARGET_DIR/release" -prune -o ! -user $user \
    -ignore_readdir_race -exec chown --no-dereference $user: {} +
  setpriv --reuid $user --regid "$(id -g $user)" --clear-groups --no-new-privs \
    env -u XDG_CACHE_HOME -u XDG_RUNTIME_DIR -u TMPDIR -u HIGHWATER_COMPAT_CACHE -u HIGHWATER_SKIP_NOTHING \
    HOME="$user_home" USER=$user LOGNAME=$user PATH="$user_path" "$@"
}
