# ZODB with default settings. Needs root: see power.sh.
#
#     pack    the database is packed 8 s before the cut
#     sync    it is packed, and then synced by hand
#     none    it is not packed
. "$(dirname "$0")/power.sh"
python3 - "$1" << 'END'
import sys, ZODB
database = ZODB.DB("live/Data.fs")
for count in range(100):
    with database.transaction() as connection:
        connection.root()["commits"] = count + 1
if sys.argv[1] != "none":
    database.pack()
database.close()
END
[ "$1" = sync ] && sync live/Data.fs live
sleep 8
cut_power
stat --format '%n: %s bytes' after/Data.fs after/Data.fs.old 2> /dev/null
for file in after/Data.fs after/Data.fs.old; do
    [ -e $file ] && python3 -c "import ZODB; print('$file holds', ZODB.connection('$file').root())"
done
exit 0
