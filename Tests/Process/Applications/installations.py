"""Debian's WordPress and MediaWiki, each in a folder of its own and behind PHP's web server."""

import http.cookiejar
import json
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import urllib.parse
import urllib.request
from pathlib import Path

from harness import Skip, free_port, wait_until

PASSWORD = "only for this test"


class Installation:
    source: Path

    def __init__(self, lab):
        if not (self.source.exists() and shutil.which("php")):
            raise Skip(f"{self.source.name} is not installed: run scripts/bootstrap --full")
        self.lab, self.port, self.root = lab, free_port(), lab.directory / self.source.name
        self.url = f"http://127.0.0.1:{self.port}"
        self.log = lab.directory / "server.log"

    def start(self, *command, **environment):
        with self.log.open("a") as log:
            process = subprocess.Popen(
                command, stdout=log, stderr=log, env=os.environ | environment, start_new_session=True
            )
        self.lab.callback(process.wait)
        self.lab.callback(os.killpg, process.pid, signal.SIGKILL)

    def serve(self, root, **environment):
        def is_up():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        options = ("-d", "opcache.enable_cli=1", "-S", f"127.0.0.1:{self.port}", "-t", root)
        self.start("php", *options, **environment)
        wait_until("PHP's server", is_up)

    def log_in(self, page, fields):
        """Submits a login form, and returns the session as flags of a crawl."""
        jar = http.cookiejar.CookieJar()
        browser = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(jar)
        )
        form = browser.open(self.url + page).read().decode()
        tokens = dict(re.findall(r'name="(wpLoginToken)" type="hidden" value="([^"]*)"', form))
        browser.open(self.url + page, urllib.parse.urlencode(tokens | fields).encode()).read()
        return [f"--cookie={cookie.name}={cookie.value}" for cookie in jar]


def execute(*command, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


class WordPress(Installation):
    """Every third post is private."""

    source = Path("/usr/share/wordpress")

    def __init__(self, lab, titles):
        super().__init__(lab)
        database, path = lab.directory / "database", lab.directory / "database.socket"
        options = ("--no-defaults", f"--datadir={database}", f"--user={os.environ.get('USER', 'root')}")
        execute("mariadb-install-db", *options, "--auth-root-authentication-method=normal")
        self.start("/usr/sbin/mariadbd", *options, f"--socket={path}", "--skip-networking")
        wait_until("MariaDB", path.exists)
        shutil.copytree(self.source, self.root, ignore_dangling_symlinks=True)
        settings = {
            **{"DB_HOST": f"localhost:{path}", "DB_NAME": "test", "DB_USER": "root", "DB_PASSWORD": ""},
            **{"WP_HOME": self.url, "WP_SITEURL": self.url, "WP_DEFAULT_THEME": "twentytwentyone"},
            **{"WP_HTTP_BLOCK_EXTERNAL": True, "DISABLE_WP_CRON": True},
        }
        lines = [f"define('{name}', {json.dumps(value)});" for name, value in settings.items()]
        lines += ["$table_prefix = 'wp_';", "require_once __DIR__ . '/wp-settings.php';"]
        (self.root / "wp-config.php").write_text("<?php\n" + "\n".join(lines))
        self.php(
            "require ABSPATH . 'wp-admin/includes/upgrade.php';"
            f"wp_install('Notes', 'owner', 'owner@example.invalid', true, '', '{PASSWORD}');",
            "define('WP_INSTALLING', true);",
        )
        self.php(
            "update_option('permalink_structure', ''); update_option('show_avatars', 0);"
            f"$editor = wp_create_user('ann', '{PASSWORD}'); get_userdata($editor)->set_role('editor');"
            f"foreach ({json.dumps(titles)} as $number => $title) {{"
            "$post = wp_insert_post(['post_title' => $title, 'post_content' => \"All about $title.\","
            "'post_author' => $editor, 'post_status' => $number % 3 ? 'publish' : 'private']);"
            "wp_insert_comment(['comment_post_ID' => $post, 'comment_content' => 'Thanks.']); }"
        )
        self.serve(self.root)

    def php(self, code, before=""):
        prelude = f"$_SERVER['HTTP_HOST'] = '127.0.0.1:{self.port}'; function wp_mail() {{}} {before}"
        return execute("php", "-r", f"{prelude} require '{self.root}/wp-load.php'; {code}")

    def session(self):
        return self.log_in("/wp-login.php", {"log": "ann", "pwd": PASSWORD})

    def state(self):
        return self.php(
            "foreach (['ID, post_status FROM wp_posts WHERE post_title != \"Auto Draft\"',"
            "'comment_ID, comment_approved FROM wp_comments',"
            "'post_id FROM wp_postmeta WHERE meta_key = \"_edit_lock\"',"
            "'user_id FROM wp_usermeta WHERE meta_key = \"session_tokens\"'] as $query)"
            'echo json_encode($wpdb->get_results("SELECT $query"));'
        )


class MediaWiki(Installation):
    """Only members can read it."""

    source = Path("/usr/share/mediawiki")

    def __init__(self, lab, titles):
        super().__init__(lab)
        self.root.mkdir()
        self.settings = {"MW_CONFIG_FILE": str(self.root / "LocalSettings.php")}
        places = ("--dbpath", self.root, "--confpath", self.root, "--server", self.url, "--scriptpath", "")
        self.script(
            "install", "--dbtype=sqlite", "--skins=Vector", f"--pass={PASSWORD}", *places, "Notes", "Ann"
        )
        with open(self.settings["MW_CONFIG_FILE"], "a") as file:
            print("$wgGroupPermissions['*']['read'] = $wgPingback = $wgUsePathInfo = false;", file=file)
            print(f"$wgJobRunRate = 0; $wgCacheDirectory = '{self.root}';", file=file)
        for title in titles:
            self.script("edit", title, input=f"All about {title}.")
        self.script("edit", "Main Page", input=" ".join(f"[[{title}]]" for title in titles))
        self.serve(self.source, **self.settings)

    def script(self, name, *arguments, **options):
        path = self.source / f"maintenance/{name}.php"
        execute("php", path, *arguments, env=os.environ | self.settings, **options)

    def session(self):
        fields = {"wpName": "Ann", "wpPassword": PASSWORD, "wploginattempt": "1", "authAction": "login"}
        return self.log_in("/index.php?title=Special:UserLogin", fields)

    def state(self):
        with sqlite3.connect(self.root / "my_wiki.sqlite") as database:
            tables = ("page", "revision", "watchlist", "logging")
            return [database.execute(f"SELECT count(*) FROM {table}").fetchone() for table in tables]
