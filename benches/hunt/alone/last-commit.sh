# An index with default settings gets three documents, each with a commit, one second before the power fails.
# Needs root: see power.sh.
#
#     tantivy | xapian    the library
#     sync                as a second argument: the folder is synced by hand after the last commit
. "$(dirname "$0")/power.sh"
cat > tantivy.py << 'END'
import sys, tantivy
index = tantivy.Index(tantivy.SchemaBuilder().add_text_field("text").build(), path=sys.argv[1])
if sys.argv[1] == "live":
    writer = index.writer()
    for _ in range(3):
        writer.add_document(tantivy.Document(text="word"))
        writer.commit()
index.reload()
print(f"{sys.argv[1]}: {index.searcher().num_docs} documents in {tantivy.__version__}")
END
cat > xapian.py << 'END'
import sys, xapian
index = xapian.WritableDatabase(sys.argv[1])
if sys.argv[1] == "live":
    for _ in range(3):
        index.add_document(xapian.Document())
        index.commit()
print(f"{sys.argv[1]}: {index.get_doccount()} documents in xapian {xapian.version_string()}")
index.close()
END
python3 -P "$1.py" live || exit
[ "$2" = sync ] && sync live
sleep 1
cut_power
python3 -P "$1.py" after
